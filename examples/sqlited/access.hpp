#pragma once
// Authorizes HTTP requests by their headers alone, before any of the body is stored.

#include <string>

#include <raftkit/remote/http/browser_rules.hpp>

#include <serving/security/client_auth.hpp>

#include "session.hpp"

namespace sqlited {

namespace http = raftkit::remote::http;

inline constexpr const char* login_challenge =
    "WWW-Authenticate: Basic realm=\"sqlited\", charset=\"UTF-8\"\r\n"
    "WWW-Authenticate: Bearer realm=\"sqlited\"\r\n";

/// Rejects a request that a browser sends on behalf of a foreign web page.
http::rejection check_request_origin(session& client, const request& req,
                                     const http::sender_headers& headers);
/// Rejects a request with status 401 or 403 if its user lacks the required role. `header_count` is
/// the number of Authorization headers, which `client.who` must already have checked.
http::rejection check_user_role(session& client, const request& req, int header_count);

}  // namespace sqlited
