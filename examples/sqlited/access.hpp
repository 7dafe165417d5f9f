#pragma once
// Who may ask for what, judged by the headers alone: before any of a body is kept.

#include <string>

#include <serving/browser_rules.hpp>
#include <serving/visitor.hpp>

#include "session.hpp"

namespace sqlited {

inline constexpr const char* login_challenge =
    "WWW-Authenticate: Basic realm=\"sqlited\", charset=\"UTF-8\"\r\n"
    "WWW-Authenticate: Bearer realm=\"sqlited\"\r\n";

// What a browser sends for a page of somebody else.
serving::refusal refusal_of_page(session& from, const request& asked, const serving::sender& by);
// 401 or 403. `logins`: its lines of Authorization. Requires: they were judged by `from.who`.
serving::refusal refusal_of_user(session& from, const request& asked, int logins);

}  // namespace sqlited
