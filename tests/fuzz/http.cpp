// Fuzzes the HTTP reader. The first byte of an input selects how many bytes arrive at
// a time. The rest is read as requests by both parsers, and as responses.
#include "fuzz.hpp"

#include <raftkit/remote/http/browser_rules.hpp>
#include <raftkit/remote/http/response.hpp>

#include <remote/http_messages.hpp>

namespace {

namespace http = raftkit::remote::http;

// Writes a request in one fixed style, with its body in at most one chunk.
std::string write_request(const http_test::message& request) {
    std::string text = request.method + " " + request.target;
    text += request.is_http_1_0 ? " HTTP/1.0\r\n" : " HTTP/1.1\r\n";
    for (const auto& [name, value] : request.fields)
        text.append(name).append(":").append(value).append("\r\n");
    text += "\r\n";
    if (!request.is_chunked) return text + request.body;
    if (request.body.empty()) return text + "0\r\n\r\n";
    char size[24];
    std::snprintf(size, sizeof size, "%zx\r\n", request.body.size());
    return text + size + request.body + "\r\n0\r\n\r\n";
}

// No combination of other headers lets a request from another site's page pass.
void check_browser_rules(const http_test::message& request) {
    http::sender_headers sender;
    for (const auto& [name, value] : request.fields) sender.record_header(name, value);
    const http::rejection found = http::check_browser_request(sender, false, {".example.com"});
    FUZZ_PROPERTY((found.status == 0) == found.reason.empty());
    if (sender.site == "cross-site") FUZZ_PROPERTY(found.status != 0);
    sender.record_header("Origin", "http://foreign.example.org");
    FUZZ_PROPERTY(http::check_browser_request(sender, true, {".example.com"}).status != 0);
}

void check_request(auto make_parser, const http_test::message& request) {
    FUZZ_PROPERTY(http::is_standard_method(request.method));
    FUZZ_PROPERTY(request.target.starts_with('/') || request.target == "*");
    for (const auto& [name, value] : request.fields) {
        FUZZ_PROPERTY(http::is_token(name) && http::trim_whitespace(value) == value);
        FUZZ_PROPERTY(value.find_first_of(std::string_view("\r\n\0", 3)) == std::string::npos);
    }
    check_browser_rules(request);
    if (!request.is_complete) return;
    http_test::transcript again = http_test::read_all(make_parser(), write_request(request));
    FUZZ_PROPERTY(again.is_idle && again.messages.size() == 1);
    // A status request with a bare LF closes its connection, but write_request() writes CRLF.
    if (http::is_status_request(request.method, request.target))
        again.messages[0].keep_alive &= request.keep_alive;
    FUZZ_PROPERTY(again.messages[0] == request);
}

http_test::transcript read_in_any_steps(auto make_parser, std::string_view text, std::size_t step) {
    http_test::transcript seen = http_test::read_all(make_parser(), text);
    FUZZ_PROPERTY(seen == http_test::read_all(make_parser(), text, step));
    FUZZ_PROPERTY((seen.error_status == 0) == seen.error_reason.empty());
    return seen;
}

http_test::transcript read_requests(auto make_parser, std::string_view text, std::size_t step) {
    http_test::transcript seen = read_in_any_steps(make_parser, text, step);
    for (const http_test::message& each : seen.messages) check_request(make_parser, each);
    return seen;
}

#if defined(SERVING_BEAST)
serving::beast_parser make_request_parser() {
    return serving::beast_parser(http::message_kind::request);
}
serving::beast_parser make_response_parser() {
    return serving::beast_parser(http::message_kind::response);
}

// The parsers must agree up to the first chunked body, which only Beast reads. If a head has
// several mistakes, they may report different ones.
void compare_with_beast(const http_test::transcript& builtin, std::string_view text,
                        std::size_t step) {
    const http_test::transcript beast = read_requests(make_request_parser, text, step);
    for (std::size_t k = 0; k < builtin.messages.size(); ++k) {
        FUZZ_PROPERTY(k < beast.messages.size());
        FUZZ_PROPERTY(builtin.messages[k].is_chunked == beast.messages[k].is_chunked);
        if (builtin.messages[k].is_chunked) return;
        FUZZ_PROPERTY(builtin.messages[k] == beast.messages[k]);
    }
    FUZZ_PROPERTY(builtin.messages.size() == beast.messages.size());
    FUZZ_PROPERTY((builtin.error_status == 0) == (beast.error_status == 0));
}

void check_responses(std::string_view text, std::size_t step) {
    read_in_any_steps(make_response_parser, text, step);
    std::string written;
    http::append_response(written, {}, {200, std::string(text)}, true);
    const http_test::transcript seen = http_test::read_all(make_response_parser(), written);
    FUZZ_PROPERTY(seen.is_idle && seen.messages.size() == 1 && seen.messages[0].body == text);
}
#endif

void run_http(fuzz::byte_span input) {
    // A longer input could exceed a size limit only after write_request() has rewritten it.
    if (input.empty() || input.size() > http::reader<>::head_bytes_max / 2) return;
    const fuzz::exact_copy held(input.subspan(1));
    const std::size_t step = 1 + static_cast<std::size_t>(input[0]) % 64;
    const http_test::transcript builtin =
        read_requests(http_test::make_builtin_parser, held.text(), step);
    // kvd's client port must recognize every valid request as HTTP.
    const bool is_http = http::starts_with_request_line(held.text(), held.text().size());
    FUZZ_PROPERTY(builtin.messages.empty() || is_http);
#if defined(SERVING_BEAST)
    compare_with_beast(builtin, held.text(), step);
    check_responses(held.text(), step);
#endif
}

std::vector<fuzz::seed> http_seeds() {
    const auto input = [](int step, const std::string& text) {
        return fuzz::bytes_of(static_cast<char>(step - 1) + text);
    };
    const std::string post = "POST /db/execute HTTP/1.1\r\nHost: [::1]:80\r\n";
    return {
        {"pipelined", input(1,
                            "\r\nHEAD /readyz?a=b HTTP/1.0\r\nConnection: keep-alive, x\r\n\r\n"
                            "GET http://a:1?b HTTP/1.1\r\nHost: a\r\nAuthorization: x\r\n\r\n")},
        {"length", input(7, post + "Expect: 100-continue\r\nContent-Length: 2\r\n\r\n[]")},
        {"chunked", input(1, post + "Transfer-Encoding: chunked\r\n\r\n1;a=\"b\"\r\n[\r\n"
                                    "01\r\n]\r\n0;c\r\nDigest: d\r\n\r\n")},
        {"browser",
         input(5,
               "GET / HTTP/1.1\r\nHost: DB.example.com.:80\r\nOrigin: http://db.example.com\r\n"
               "Sec-Fetch-Site: cross-site\r\nUser-Agent: Mozilla/5.0\r\n\r\n")},
        {"ambiguous", input(3, post + "Content-Length: 5\r\nProxy-Connection: close\r\n"
                                      "Transfer-Encoding: gzip, chunked\r\n\r\n0\r\n\r\n")},
        {"responses", input(2,
                            "HTTP/1.1 100 Continue\r\n\r\nHTTP/1.1 307 Moved\r\n"
                            "Content-Length: 2\r\n\r\n{}HTTP/1.1 200 \r\n"
                            "Transfer-Encoding: chunked\r\n\r\n2\r\n{}\r\n0\r\n\r\n")}};
}

}  // namespace

extern "C" const fuzz::target http_target;
const fuzz::target http_target{"http", run_http, nullptr, http_seeds};
