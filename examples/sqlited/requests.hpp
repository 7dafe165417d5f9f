#pragma once
// What each path does; docs/servers/sqlited.md lists them.

#include <nlohmann/json_fwd.hpp>
#include <serving/security/role.hpp>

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

// ---- The steps that both dialects of the API share. Call them on the event loop. ----

struct http_reply {
    int status;
    std::string body;
};

/// A list of statements, and the way in which the client wants their results.
struct statement_call {
    std::string statements;  ///< A JSON list that `check_statements` accepts.
    /// Whether each statement succeeds or fails by itself.
    bool independent = false;
    /// Turns the results, or the error of a statement, into the response. It may run on any thread.
    std::function<http_reply(std::string_view reply)> format;
    /// Whether a write ignores foreign keys. Requires that `independent` is false.
    bool without_foreign_keys = false;
};

/// Executes `call` through the log and responds. A follower passes `asked` to the leader instead.
void execute_statements(session& from, const request& asked, statement_call call);
/// Runs `call` on a read-only connection at the consistency `level`, and responds.
void query_statements(session& from, const request& asked, const std::string& level,
                      statement_call call);
/// Replaces the body by the URL parameter `q`, if there is one. Returns an error message or "".
std::string take_query_from_url(request& asked);
/// Responds with a backup, at `default_level` unless the URL has a `level`.
void back_up_at_level(session& from, const request& asked, const char* default_level);
/// Handles the next part of an upload to /db/load.
void load_database(session& from, request& asked);
/// Responds to /readyz.
void report_readiness(session& from, request& asked);
/// Returns the fields of /status.
nlohmann::json status_json(const server& host);

}  // namespace sqlited
