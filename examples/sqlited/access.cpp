#include "access.hpp"

#include <raftkit/remote/monitoring/page.hpp>

#include <serving/status/wording.hpp>

#include "requests.hpp"

namespace sqlited {

namespace {

// Explains why a request is not authenticated. The message never quotes the Authorization header,
// because people sometimes put the password in the name field.
std::string unauthenticated_reason(const session& client, const std::string& node,
                                   int header_count) {
    if (header_count == 0) {
        return node +
               " requires credentials, and this request has none: send Authorization: Basic (curl "
               "-u NAME) or Bearer NAME.SECRET. curl drops credentials after a redirect unless it "
               "is given --location-trusted";
    }
    if (header_count > 1) return "this request has several Authorization headers: send only one";
    if (!serving::parse_authorization(client.authorization().reveal())) {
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
http::rejection check_request_origin(session& client, const request& req,
                                     const http::sender_headers& headers) {
    const bool is_status_page =
        req.method == "GET" && (req.path() == "/status" || req.path() == monitoring::overview_path);
    http::rejection rejected = check_browser_request(headers, is_status_page, client.host().names(),
                                                     serving::allowed_hosts_flag);
    if (rejected.status != 0) return rejected;
    if (client.link().secured() && headers.has_origin && !headers.origin.starts_with("https://")) {
        return {403, "a web page from '" + headers.origin + "' sent this request to 'https://" +
                         headers.host +
                         "'. That page was loaded without TLS and may have been tampered with: "
                         "load the page over https://"};
    }
    if (client.who.needs_login() && headers.site == "same-site" && !is_status_page) {
        return {403, "a web page from another port or host name sent this request to '" +
                         headers.host +
                         "'. That page may not use the credentials saved in the browser: send the "
                         "request with curl or from a program"};
    }
    return {};
}

http::rejection check_user_role(session& client, const request& req, int header_count) {
    const serving::role needed = rules_of(req).needs, granted = client.who.current_role();
    if (granted >= needed) return {};
    const std::string node = "node " + std::to_string(client.host().values().id.value);
    if (granted == serving::role::none)
        return {401, unauthenticated_reason(client, node, header_count)};
    return {403, "user " + client.who.name() + " has the role " + name_of(granted) + ", and " +
                     req.method + " " + std::string(req.path()) + " needs " + name_of(needed) +
                     ": log in as another user, or change the role in the --users-file of " + node};
}

}  // namespace sqlited
