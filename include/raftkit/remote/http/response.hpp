#pragma once
// Writes HTTP/1.1 responses.

#include <cstdint>
#include <cstdio>
#include <ctime>
#include <string>
#include <string_view>

#include <raftkit/io/detail/error_output.hpp>
#include <raftkit/remote/http/head.hpp>

RAFTKIT_NAMESPACE_BEGIN
namespace remote::http {

inline constexpr std::string_view continue_response = "HTTP/1.1 100 Continue\r\n\r\n";

struct response {
    int status = 200;
    std::string body{};
    const char* type = "text/plain; charset=utf-8";
    std::string headers{};  ///< Additional headers, each terminated by CRLF.
};

/// The description of a response whose body the caller appends itself.
struct response_head {
    int status = 200;
    std::uint64_t content_length = 0;
    std::string_view type{};
    std::string_view headers{};  ///< Additional headers, each terminated by CRLF.
};

/// Appends the head of the response to `request`. `keep_alive` says whether the server keeps the
/// connection open. Returns false if no body may follow, as in a response to HEAD.
[[nodiscard]] bool append_response_head(std::string& out, const message_head& request,
                                        const response_head& head, bool keep_alive);
/// Appends the complete response to `request`.
void append_response(std::string& out, const message_head& request, const response& content,
                     bool keep_alive);

/// Formats a time for the Date header, such as "Sun, 06 Nov 1994 08:49:37 GMT".
std::string format_date(std::time_t time);

/// How much input a status endpoint discards after its last response; see `lingering_sockets`.
inline constexpr std::uint64_t status_linger_bytes = 16u << 20;

inline response rejection_response(const rejection& why) { return {why.status, why.reason + "\n"}; }

inline bool is_get_or_head(const message_head& request) {
    return request.method == "GET" || request.method == "HEAD";
}

inline response wrong_method_response(const message_head& request) {
    return {.status = 405,
            .body = "this path accepts GET and HEAD, not " + request.method + "\n",
            .headers = "Allow: GET, HEAD\r\n"};
}

/// Returns whether the connection may stay open after the response to `request`. The status
/// endpoints read no body, so a request that has one is the last on its connection.
inline bool allows_next_request(const message_head& request) {
    return request.keep_alive && !request.has_body();
}

namespace detail {

inline const char* reason_phrase(int status) {
    switch (status) {
        case 200: return "OK";
        case 204: return "No Content";
        case 301: return "Moved Permanently";
        case 307: return "Temporary Redirect";
        case 400: return "Bad Request";
        case 401: return "Unauthorized";
        case 403: return "Forbidden";
        case 404: return "Not Found";
        case 405: return "Method Not Allowed";
        case 409: return "Conflict";
        case 411: return "Length Required";
        case 413: return "Content Too Large";
        case 414: return "URI Too Long";
        case 417: return "Expectation Failed";
        case 421: return "Misdirected Request";
        case 431: return "Request Header Fields Too Large";
        case 500: return "Internal Server Error";
        case 501: return "Not Implemented";
        case 503: return "Service Unavailable";
        case 504: return "Gateway Timeout";
        case 505: return "HTTP Version Not Supported";
        default: return "";  // The phrase is optional.
    }
}

}  // namespace detail

// strftime() would use the names of the current locale.
inline std::string format_date(std::time_t time) {
    constexpr const char* days[] = {"Sun", "Mon", "Tue", "Wed", "Thu", "Fri", "Sat"};
    constexpr const char* months[] = {"Jan", "Feb", "Mar", "Apr", "May", "Jun",
                                      "Jul", "Aug", "Sep", "Oct", "Nov", "Dec"};
    const std::tm utc = raftkit::detail::utc_fields(time);
    char text[96];
    std::snprintf(text, sizeof text, "%s, %02d %s %04d %02d:%02d:%02d GMT", days[utc.tm_wday],
                  utc.tm_mday, months[utc.tm_mon], utc.tm_year + 1900, utc.tm_hour, utc.tm_min,
                  utc.tm_sec);
    return text;
}

inline bool append_response_head(std::string& out, const message_head& request,
                                 const response_head& head, bool keep_alive) {
    out.append("HTTP/1.1 ").append(std::to_string(head.status)).append(" ");
    out.append(detail::reason_phrase(head.status)).append("\r\n");
    out.append("Date: ").append(format_date(std::time(nullptr))).append("\r\n");
    const bool has_content = head.status != 204;
    if (has_content) {
        out.append("Content-Type: ").append(head.type).append("\r\n");
        out.append("Content-Length: ").append(std::to_string(head.content_length)).append("\r\n");
    }
    out.append(head.headers);
    if (!keep_alive) {
        out.append("Connection: close\r\n");
    } else if (request.is_http_1_0) {
        out.append("Connection: keep-alive\r\n");
    }
    out.append("\r\n");
    return has_content && request.method != "HEAD";
}

inline void append_response(std::string& out, const message_head& request, const response& content,
                            bool keep_alive) {
    const response_head head{content.status, content.body.size(), content.type, content.headers};
    if (append_response_head(out, request, head, keep_alive)) out.append(content.body);
}

}  // namespace remote::http
RAFTKIT_NAMESPACE_END
