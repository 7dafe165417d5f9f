// Serves HTTP on kvd's client port: the Prometheus metrics, the readiness probe and the status
// page. A connection that has sent an HTTP request never returns to the Redis protocol, so a web
// page cannot send commands in the body of a request.

#include <raftkit/remote/monitoring/page.hpp>
#include <raftkit/remote/monitoring/probes.hpp>

#include <serving/status/wording.hpp>

#include "session.hpp"

namespace kvd {

namespace {

http::response status_page_response(const server& host, const serving::channel& link,
                                    const http::message_head& request) {
    const http::rejection why =
        http::check_browser_request(request.sender, request.path() == monitoring::overview_path,
                                    host.values().allowed_hosts, serving::allowed_hosts_flag);
    if (why.status != 0) return http::rejection_response(why);
    return monitoring::overview_response(host.overview(link), request.path());
}

http::response endpoint_response(session& client, const http::message_head& request) {
    const std::string_view path = request.path();
    if (path != "/readyz" && client.who.current_role() < serving::role::read) {
        return {.status = 401,
                .body =
                    "log in as a user of the --users-file (curl -u NAME); --metrics opens a "
                    "port for Prometheus that needs no login\n",
                .headers = "WWW-Authenticate: Basic realm=\"kvd\", charset=\"UTF-8\"\r\n"};
    }
    const bool is_page =
        path == monitoring::overview_path || path == monitoring::overview_data_path;
    if (!is_page && path != "/readyz" && path != "/metrics") {
        return {404,
                "not found; the status page is at /overview, and the metrics are at /metrics\n"};
    }
    if (!http::is_get_or_head(request)) return http::wrong_method_response(request);
    if (is_page) return status_page_response(client.host(), client.link(), request);
    if (path == "/readyz") return monitoring::readiness_response(client.host().readiness());
    return monitoring::metrics_response(client.host().metrics());
}

}  // namespace

// Hands the input over to an HTTP reader if the next request is an HTTP request.
bool session::switch_to_http() {
    const std::span<char> input = parser_.inline_input();
    const std::string_view text(input.data(), input.size());
    if (text.empty() || !http::starts_with_request_line(text, request_parser::inline_bytes_max))
        return false;
    http_ = std::make_unique<http::reader<>>(http::builtin_parser{}, serving::tls_port_advice);
    http_->append(text);
    raftkit::server_tools::wipe(input.data(), input.size());
    parser_ = request_parser(0);
    return true;
}

// Handles the reader's next event. Returns false if more input is needed.
bool session::take_http_event() {
    const http::event next = http_->next();
    if (next == http::event::error) {
        send_http_response(http::rejection_response(http_->error()));
    } else if (next == http::event::head) {
        const auto respond = [this] {
            send_http_response(endpoint_response(*this, http_->head()));
        };
        const auto after_password_check = [this, respond] {
            respond();
            finished();
        };
        if (http_->head().path() == "/readyz" ||
            who.log_in_with_header(http_->head().authorization.reveal(), after_password_check))
            respond();
    }
    return next != http::event::need_more;
}

void session::send_http_response(const http::response& content) {
    // An idle connection without a login would occupy one of the few slots for such connections.
    const bool keep_alive = http::allows_next_request(http_->head()) && !who.is_unauthenticated();
    std::string text;
    http::append_response(text, http_->head(), content, keep_alive);
    answer().raw(text);
    finish_head();
    if (keep_alive) return;
    if (!http_->is_idle()) link_.linger_bytes = http::status_linger_bytes;
    close_after_replies();
}

}  // namespace kvd
