// Tests the HTTP layer without sockets. Each rule is checked with every parser that is built.

#include <doctest/doctest.h>

#include <raftkit/remote/http/response.hpp>

#include "http_messages.hpp"

namespace {

namespace http = raftkit::remote::http;
using http_test::transcript;

const std::string get = "GET / HTTP/1.1\r\nHost: a\r\n";
const std::string post = "POST / HTTP/1.1\r\nHost: a\r\n";

// Reads `text` at once and byte by byte, which must give the same result.
template <class Factory>
transcript read_with(Factory make_parser, const std::string& text) {
    transcript seen = http_test::read_all(make_parser(), text);
    CHECK(seen == http_test::read_all(make_parser(), text, 1));
    return seen;
}

#if defined(SERVING_BEAST)
const std::string chunked = post + "Transfer-Encoding: chunked\r\n\r\n";

transcript read_with_beast(const std::string& text,
                           http::message_kind kind = http::message_kind::request) {
    return read_with([kind] { return serving::beast_parser(kind); }, text);
}
#endif

transcript read_requests(const std::string& text) {
    transcript seen = read_with(http_test::make_builtin_parser, text);
#if defined(SERVING_BEAST)
    transcript with_beast = read_with_beast(text);
    with_beast.error_reason = seen.error_reason;  // Beast finds some mistakes in an earlier step.
    CHECK(seen == with_beast);
#endif
    return seen;
}

http_test::message read_request(const std::string& text) {
    const transcript seen = read_requests(text);
    REQUIRE(seen.messages.size() == 1);
    CHECK(seen.is_idle);
    return seen.messages[0];
}

void check_rejected(int status, std::initializer_list<std::string> heads) {
    for (const std::string& head : heads) {
        CAPTURE(head.substr(0, 120));
        const transcript seen = read_requests(head + "\r\n");
        CHECK(seen.error_status == status);
        CHECK(seen.messages.empty());
    }
}

std::string response_to(const http::message_head& request, const http::response& content,
                        bool keep_alive) {
    std::string text;
    http::append_response(text, request, content, keep_alive);
    const std::size_t date = text.find("Date: ");
    REQUIRE(date != std::string::npos);
    return text.erase(date, text.find('\n', date) + 1 - date);
}

}  // namespace

TEST_CASE("pipelined HTTP requests are read in order, and empty lines between them are ignored") {
    const transcript seen = read_requests("\r\n" + post + "content-LENGTH:\t2 \r\n\r\nab\r\n" +
                                          get + "\r\n" + post + "Content-Length: 2\r\n\r\nc");
    REQUIRE(seen.messages.size() == 3);
    CHECK(seen.messages[0].body == "ab");
    CHECK(seen.messages[1].method == "GET");
    CHECK(seen.messages[1].is_complete);
    CHECK_FALSE(seen.messages[2].is_complete);
    CHECK_FALSE(seen.is_idle);
}

TEST_CASE("an HTTP request with an ambiguous body length is rejected") {
    const std::string encoding = post + "Transfer-Encoding: ", length = post + "Content-Length: ";
    check_rejected(400, {post + "Content-Length : 12\r\n", length + "1\r\nContent-Length: 1\r\n",
                         length + "1, 1\r\n", length + "+1\r\n", length + "-1\r\n",
                         length + "0x1\r\n", length + "\r\n", length + "18446744073709551616\r\n",
                         length + "1\r\nTransfer-Encoding: chunked\r\n",
                         encoding + "chunked\r\nContent-Length: 1\r\n", encoding + "gzip\r\n",
                         encoding + "chunked, gzip\r\n", encoding + "chunked, chunked\r\n",
                         encoding + "\r\n", "POST / HTTP/1.0\r\nTransfer-Encoding: chunked\r\n"});
    check_rejected(
        501, {encoding + "gzip, chunked\r\n", encoding + "gzip\r\nTransfer-Encoding: chunked\r\n"});
}

TEST_CASE("a malformed HTTP request line or header is rejected") {
    check_rejected(
        400,
        {"GET /\r\n", "GET  / HTTP/1.0\r\n", "GET /a b HTTP/1.0\r\n", "GET /a\tb HTTP/1.0\r\n",
         "GET / http/1.0\r\n", "GET / HTTP/1.0\n", "GET a HTTP/1.0\r\n", "GET * HTTP/1.0\r\n",
         "GET /#a HTTP/1.0\r\n", "GET ftp://a/ HTTP/1.0\r\n", "GET http://user@a/ HTTP/1.0\r\n",
         "GET http:///a HTTP/1.0\r\n", get + "A: b\r\n c\r\n", get + "A\r\n", get + ": b\r\n",
         get + "A: b\rc\r\n", get + std::string("A: \0\r\n", 6), get + "Connection: a b\r\n"});
    check_rejected(417, {get + "Expect: something\r\n"});
    check_rejected(501, {"get / HTTP/1.0\r\n", "CONNECT a:1 HTTP/1.1\r\nHost: a:1\r\n"});
    check_rejected(505, {"PRI * HTTP/2.0\r\n"});
    CHECK(read_requests("\x16\x03\x01").error_reason.find("TLS") != std::string::npos);
}

TEST_CASE("a malformed HTTP version or target is rejected") {
    const auto with_line = [](const std::string& line) { return line + "\r\nHost: a\r\n"; };
    check_rejected(
        400, {with_line("GET / HTTP/x.1"), with_line("GET / HTTP/2,1"), with_line("GET / HTTP/2.x"),
              with_line("GET / XTTP/2.1"), with_line("GET / HTTP/2.11"),
              with_line("OPTIONS x HTTP/1.1"), with_line("GET http://:1/ HTTP/1.1"),
              with_line("GET /\x7f HTTP/1.1"), with_line("GET http://[::1]1/ HTTP/1.1")});
    CHECK(read_request(with_line("GET https://b HTTP/1.2") + "\r\n").target == "/");
}

TEST_CASE("credentials are kept apart from the other headers, and dropped if they are repeated") {
    for (const int count : {1, 2}) {
        http::reader<> input;
        input.append(get);
        for (int each = 0; each < count; ++each) input.append("authorization: Basic a\r\n");
        input.append("\r\n");
        REQUIRE(input.next() == http::event::head);
        CHECK((input.head().fields.size() == 1 && input.head().authorization_count == count));
        CHECK(input.head().authorization.reveal() == (count == 1 ? "Basic a" : ""));
    }
}

TEST_CASE("an HTTP/1.1 request needs exactly one valid Host header") {
    const std::string host = "GET / HTTP/1.1\r\nHost: ";
    check_rejected(400, {"GET / HTTP/1.1\r\n", "GET / HTTP/1.2\r\n", get + "Host: a\r\n",
                         host + "a b\r\n", host + "a/b\r\n", host + "a:b\r\n", host + "[::1\r\n"});
    for (const char* valid : {"", "my_host.example.", "127.0.0.1:80", "[::1]:80", "[fe80::1%25e]"})
        CHECK(read_request(host + valid + "\r\n\r\n").is_complete);
    CHECK(read_request("GET / HTTP/1.0\r\n\r\n").is_http_1_0);
}

TEST_CASE("a health check may omit Host or CR, and is then the last request of its connection") {
    for (const char* text :
         {"GET /readyz HTTP/1.1\r\n\r\n", "HEAD /metrics?a HTTP/1.0\n\n",
          "GET /status HTTP/1.1\nHost: a\n\n", "GET /readyz HTTP/1.1\r\nHost: a\r\n\n"}) {
        CAPTURE(text);
        CHECK_FALSE(read_request(text).keep_alive);
    }
    CHECK(read_request("GET /readyz HTTP/1.1\r\nHost: a\r\n\r\n").keep_alive);
    check_rejected(400, {"POST /readyz HTTP/1.1\r\n", "POST /readyz HTTP/1.0\n",
                         "GET /db/query HTTP/1.1\r\n", "GET /readyz2 HTTP/1.0\n",
                         "GET /readyz HTTP/1.0\r", "GET /readyz HTTP/1.1\r\nContent-Length: 1\r\n",
                         "GET /readyz HTTP/1.1\r\nHost: a\nTransfer-Encoding: chunked\r\n"});
}

TEST_CASE("the host of an absolute URL replaces the Host header") {
    http::reader<> input;
    input.append("GET HTTP://b:1?c=d HTTP/1.1\r\nHost: a\r\n\r\n");
    REQUIRE(input.next() == http::event::head);
    CHECK(input.head().target == "/?c=d");
    CHECK(input.head().path() == "/");
    CHECK(input.head().sender.host == "b:1");
}

TEST_CASE("the version and the Connection header decide whether an HTTP connection stays open") {
    CHECK(read_request(get + "\r\n").keep_alive);
    CHECK_FALSE(read_request(get + "Connection: TE\r\nConnection: a, Close\r\n\r\n").keep_alive);
    CHECK_FALSE(read_request("GET / HTTP/1.0\r\n\r\n").keep_alive);
    CHECK(read_request("GET / HTTP/1.0\r\nConnection: Keep-Alive\r\n\r\n").keep_alive);
}

TEST_CASE("only an HTTP/1.1 request with a body waits for 100 Continue") {
    const std::string expect = "Expect: 100-Continue\r\n", body = "Content-Length: 1\r\n\r\na";
    CHECK(read_request(post + expect + body).expects_continue);
    CHECK_FALSE(read_request(post + expect + "\r\n").expects_continue);
    CHECK_FALSE(read_request("POST / HTTP/1.0\r\n" + expect + body).expects_continue);
}

TEST_CASE("the size of an HTTP head and the number of its headers are limited") {
    const std::string filler(http::reader<>::head_bytes_max - get.size() - 7, 'x');
    CHECK(read_request(get + "A: " + filler + "\r\n\r\n").is_complete);
    std::string many = get;
    for (std::size_t k = 1; k < http::reader<>::fields_max; ++k) many += "A: b\r\n";
    CHECK(read_request(many + "\r\n").is_complete);
    check_rejected(431, {get + "A: x" + filler + "\r\n", many + "A: b\r\n"});
    check_rejected(414, {"GET /" + std::string(http::reader<>::head_bytes_max, 'x')});
}

TEST_CASE("the built-in HTTP parser rejects a chunked body") {
    const std::string text = post + "Transfer-Encoding: chunked\r\n\r\n1\r\na\r\n0\r\n\r\n";
    CHECK(read_with(http_test::make_builtin_parser, text).error_status == 411);
}

#if defined(SERVING_BEAST)
TEST_CASE("a chunked body is decoded, and its extensions and trailers are ignored") {
    const transcript seen = read_with_beast(
        chunked + "1;a=\"b\"\r\nx\r\n00A\r\n0123456789\r\n00\r\nConnection: close\r\n\r\n" +
        chunked + "0\r\n\r\n");
    REQUIRE(seen.messages.size() == 2);
    CHECK(seen.messages[0].body == "x0123456789");
    CHECK(seen.messages[0].fields == seen.messages[1].fields);
    CHECK(seen.messages[0].keep_alive);
    CHECK(seen.is_idle);
}

TEST_CASE("a malformed chunked body never completes its request") {
    for (const std::string& body : std::initializer_list<std::string>{
             "1\r\nabc0\r\n", "1\r\na0\r\n", "1\na\r\n0\r\n", "1\r\na\n0\r\n", "\r\n", "x\r\n",
             "0x1\r\na\r\n0\r\n", "10000000000000000\r\n", "1;a=\"\n\"\r\na\r\n0\r\n", "0\r\nA\r\n",
             "1;" + std::string(http::reader<>::chunk_line_bytes_max, 'a') + "\r\na\r\n0\r\n"}) {
        CAPTURE(body.substr(0, 40));
        const transcript seen = read_with_beast(chunked + body + "\r\n");
        CHECK(seen.error_status == 400);
        CHECK_FALSE(seen.messages.at(0).is_complete);
    }
}

TEST_CASE("an HTTP response must declare its length unless its status forbids a body") {
    const transcript seen = read_with_beast(
        "HTTP/1.1 100 Continue\r\n\r\nHTTP/1.1 304 \r\nContent-Length: 9\r\n\r\n"
        "HTTP/1.1 200 OK\r\nContent-Length: 2\r\n\r\nabHTTP/1.1 200 OK\r\n\r\nab",
        http::message_kind::response);
    REQUIRE(seen.messages.size() == 3);
    CHECK(seen.messages[1].status == 304);
    CHECK(seen.messages[2].body == "ab");
    CHECK(seen.error_status != 0);
}
#endif

TEST_CASE("an HTTP response describes its body and the state of the connection") {
    const http::response content{405, "abc", "text/plain", "Allow: GET\r\n"};
    const std::string head =
        "HTTP/1.1 405 Method Not Allowed\r\nContent-Type: text/plain\r\nContent-Length: 3\r\n"
        "Allow: GET\r\n";
    http::message_head request;
    CHECK(response_to(request, content, true) == head + "\r\nabc");
    CHECK(response_to(request, content, false) == head + "Connection: close\r\n\r\nabc");
    CHECK(response_to(request, {204, "abc"}, true) == "HTTP/1.1 204 No Content\r\n\r\n");
    request.method = "HEAD";
    request.is_http_1_0 = true;
    CHECK(response_to(request, content, true) == head + "Connection: keep-alive\r\n\r\n");
    CHECK(http::format_date(784111777) == "Sun, 06 Nov 1994 08:49:37 GMT");
}

TEST_CASE("an HTTP request line is distinguished from an inline Redis command") {
    for (const char* text : {"GET / HTTP/1.1\r\n", "\r\nOPTIONS * HTTP/1.0\n", "GET /0123456789ab"})
        CHECK(http::starts_with_request_line(text, 16));
    for (const char* text : {"", "GET /a\r\n", "GET HTTP/1.1\r\n", "SET a HTTP/1.1\r\n", "GET /a",
                             "GET 0123456789abc", "OPTIONSX * HTTP/1.1\r\n"})
        CHECK_FALSE(http::starts_with_request_line(text, 16));
}
