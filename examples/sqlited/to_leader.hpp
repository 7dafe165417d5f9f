#pragma once
// Handles a request that only the leader can execute but that reached another node. Clients drop
// their credentials when they follow a redirect, so this node itself forwards a small authenticated
// request that arrived over TLS. Other requests are redirected with HTTP status 307. In rqlite's
// dialect, this node forwards every request that it can. The result of forwarding decides the
// response:
//
//   not sent ─▶ 307      answered ─▶ that answer      no answer ─▶ a query: 307; a change: 504

#include "session.hpp"

namespace sqlited {

/// The HTTP header that marks a forwarded request, which must not be forwarded again.
inline constexpr const char* forwarded_header = "Sqlited-Forwarded-By";

/// Forwards the request to `leader`, or redirects the client there. The caller must be certain that
/// this node has not executed the request.
void forward_or_redirect(session& client, const request& req, raftkit::node_id leader);

}  // namespace sqlited
