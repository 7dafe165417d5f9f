#pragma once
// Handles a request that only the leader can execute but that reached another node. Clients drop
// their credentials when they follow a redirect, so a small authenticated request over TLS is
// forwarded. Other requests get status 307. The result of forwarding decides the response:
//
//   not sent ─▶ 307      answered ─▶ that answer      no answer ─▶ a query: 307; a change: 504

#include "session.hpp"

namespace sqlited {

/// Marks a forwarded request, which must not be forwarded again.
inline constexpr const char* forwarded_header = "Sqlited-Forwarded-By";

/// Forwards or redirects a request. Requires that this node has certainly not executed it.
void leave_to_leader(session& from, const request& asked, raftkit::node_id leader);

}  // namespace sqlited
