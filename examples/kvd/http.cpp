// Serves HTTP on kvd's client port: the Prometheus metrics, the readiness probe and the status
// page.

#include <algorithm>

#include <serving/metrics_port.hpp>
#include <serving/overview_page.hpp>

#include "session.hpp"

namespace kvd {

namespace {

using serving::http_response;

constexpr std::size_t headers_max = 64 * 1024;

std::string monitoring_response(const server& host, std::string_view path) {
    if (path == "/readyz") return serving::readiness_response(host.readiness());
    if (path != "/metrics") {
        return http_response(
            "404 Not Found", "text/plain",
            "not found; the status page is at /overview, and the metrics are at /metrics\n");
    }
    return http_response("200 OK", "text/plain; version=0.0.4", host.metrics());
}

bool is_status_page(std::string_view path) {
    const std::string_view wanted = path.substr(0, path.find('?'));
    return wanted == serving::overview_path || wanted == serving::overview_data_path;
}

std::string status_page_response(const server& host, const serving::channel& link,
                                 std::string_view path, const serving::sender_headers& headers) {
    path = path.substr(0, path.find('?'));
    const serving::rejection why = serving::check_browser_request(
        headers, path == serving::overview_path, host.values().allowed_hosts);
    if (why.status != 0) {
        const char* const status = why.status == 400   ? "400 Bad Request"
                                   : why.status == 403 ? "403 Forbidden"
                                                       : "421 Misdirected Request";
        return http_response(status, "text/plain; charset=utf-8", why.reason + "\n");
    }
    const serving::web_response response = serving::overview_response(host.overview(link), path);
    return http_response("200 OK", response.type, response.body, response.headers);
}

}  // namespace

session::flow session::answer_http(std::string_view path) {
    if (is_status_page(path) || (who.needs_login() && path != "/readyz")) {
        page_ = std::make_unique<page_request>();
        page_->path = path;
        return flow::on;
    }
    answer().raw(monitoring_response(*server_, path));
    close_after_replies();
    return flow::on;
}

// Reads one HTTP header line and returns true. Returns false if the line is incomplete, or if the
// headers are too large, which closes the connection. After the last header, it checks the
// credentials and answers the request.
bool session::take_headers() {
    std::string_view line;
    if (!parser_.header_line(line)) {
        if (parser_.buffered() > headers_max) leave();
        return false;
    }
    page_->bytes += line.size();
    if (page_->bytes > headers_max) {
        leave();
        return false;
    }
    if (!line.empty()) {
        const std::size_t colon = std::min(line.find(':'), line.size());
        const std::string_view value = line.substr(std::min(colon + 1, line.size()));
        page_->by.record_header(line.substr(0, colon),
                                value.substr(0, serving::header_value_bytes_max));
        if (same_text(line.substr(0, colon), "authorization"))
            page_->authorization = serving::secret(value);
        return true;
    }
    const bool checked = who.log_in_with_header(page_->authorization.reveal(), [this] {
        answer_page();
        finished();
    });
    if (checked) answer_page();
    return true;
}

void session::answer_page() {
    const std::unique_ptr<page_request> http_request = std::move(page_);
    if (who.current_role() < serving::role::read) {
        answer().raw(
            http_response("401 Unauthorized", "text/plain",
                          "log in as a user of the --users-file (curl -u NAME); --metrics opens a "
                          "port for Prometheus that needs no login\n",
                          "WWW-Authenticate: Basic realm=\"kvd\", charset=\"UTF-8\"\r\n"));
    } else if (is_status_page(http_request->path)) {
        answer().raw(status_page_response(*server_, link_, http_request->path, http_request->by));
    } else {
        answer().raw(monitoring_response(*server_, http_request->path));
    }
    close_after_replies();
}

}  // namespace kvd
