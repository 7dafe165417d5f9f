#include "access.hpp"

#include <serving/overview_page.hpp>

#include "requests.hpp"

namespace sqlited {

namespace {

// Explains why a request is not authenticated. The message never quotes the Authorization header,
// because people sometimes put the password in the name field.
std::string why_no_user(const session& from, const std::string& node, int logins) {
    if (logins == 0) {
        return node +
               " requires credentials, and this request has none: send Authorization: Basic (curl "
               "-u NAME) or Bearer NAME.SECRET. curl drops credentials after a redirect unless it "
               "is given --location-trusted";
    }
    if (logins > 1) return "this request has several Authorization headers: send only one";
    if (!serving::login_in(from.authorization().reveal())) {
        return "the Authorization header is malformed: send Basic followed by NAME:PASSWORD in "
               "base64 (curl -u NAME), or Bearer NAME.SECRET";
    }
    return "the --users-file of " + node +
           " has no user with this name and password: check both, and that all nodes have the same "
           "file";
}

}  // namespace

// A browser attaches its saved login to requests from any page. If the server uses logins or TLS, a
// page on the same host is therefore not trusted automatically. Pages that were loaded from another
// port or without TLS are rejected too.
serving::refusal refusal_of_page(session& from, const request& asked, const serving::sender& by) {
    const bool status = asked.method == "GET" &&
                        (asked.path() == "/status" || asked.path() == serving::overview_path);
    serving::refusal said = refusal_of(by, status, from.host().names());
    if (said.status != 0) return said;
    if (from.link().secured() && by.has_origin && !by.origin.starts_with("https://")) {
        return {403, "a web page from '" + by.origin + "' sent this request to 'https://" +
                         by.host +
                         "'. That page was loaded without TLS and may have been tampered with: "
                         "load the page over https://"};
    }
    if (from.who.needs_login() && by.site == "same-site" && !status) {
        return {403, "a web page from another port or host name sent this request to '" + by.host +
                         "'. That page may not use the credentials saved in the browser: send the "
                         "request with curl or from a program"};
    }
    return {};
}

serving::refusal refusal_of_user(session& from, const request& asked, int logins) {
    const serving::role needed = rules_of(asked).needs, has = from.who.may();
    if (has >= needed) return {};
    const std::string node = "node " + std::to_string(from.host().values().id.value);
    if (has == serving::role::none) return {401, why_no_user(from, node, logins)};
    return {403, "user " + from.who.name() + " has the role " + name_of(has) + ", and " +
                     asked.method + " " + std::string(asked.path()) + " needs " + name_of(needed) +
                     ": log in as another user, or change the role in the --users-file of " + node};
}

}  // namespace sqlited
