#pragma once
// Authorizes HTTP requests by their headers alone, before any of the body is stored.

#include <string>

#include <serving/browser_rules.hpp>
#include <serving/visitor.hpp>

#include "session.hpp"

namespace sqlited {

inline constexpr const char* login_challenge =
    "WWW-Authenticate: Basic realm=\"sqlited\", charset=\"UTF-8\"\r\n"
    "WWW-Authenticate: Bearer realm=\"sqlited\"\r\n";

/// Rejects a request that a browser sends on behalf of a foreign web page.
serving::refusal refusal_of_page(session& from, const request& asked, const serving::sender& by);
/// Rejects a request with status 401 or 403 if its user lacks the required role. `logins` is the
/// number of Authorization headers, which `from.who` must already have checked.
serving::refusal refusal_of_user(session& from, const request& asked, int logins);

}  // namespace sqlited
