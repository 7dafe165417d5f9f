#pragma once
// A request that only the leader can carry out has come to another node. Clients drop their login
// when they follow a redirect, so a small one of a user with TLS is passed on; others get a 307.
//
//   not sent ─▶ 307      answered ─▶ that answer      no answer ─▶ a query: 307; a change: 504

#include "session.hpp"

namespace sqlited {

// On a request that was passed on: it is not passed on again.
inline constexpr const char* forwarded_header = "Sqlited-Forwarded-By";

// Requires: this node has certainly not carried it out.
void leave_to_leader(session& from, const request& asked, raftkit::node_id leader);

}  // namespace sqlited
