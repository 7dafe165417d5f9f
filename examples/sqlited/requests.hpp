#pragma once
// What each path does; docs/servers/sqlited.md lists them.

#include <serving/role.hpp>

#include "session.hpp"

namespace sqlited {

// Whether a follower may pass it on to the leader, and as what: a query may be asked again.
enum class forwarding { none, of_query, of_change };
struct route_rules {
    serving::role needs;
    forwarding passed_on;
};
// For what is no route: any user may learn which there are.
route_rules rules_of(const request& asked);

// Called when a request is whole; one whose path takes its body in pieces also before, each time
// that so much of it has come.
inline constexpr std::size_t piece_bytes = 1u << 20;
inline constexpr std::size_t body_bytes_max = (4u << 20) - 64;  // with its header a log entry
bool takes_pieces(const request& asked);
void carry_out(session& from, request& asked);
// Whoever loads a database has left before its end.
void give_up_load(server& host, const request& asked);

}  // namespace sqlited
