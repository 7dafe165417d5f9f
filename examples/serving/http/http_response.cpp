#include "http_response.hpp"

#include <cstdio>

namespace serving::http {

namespace {

const char* reason_phrase(int status) {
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

}  // namespace

// strftime() would use the names of the current locale.
std::string format_date(std::time_t time) {
    constexpr const char* days[] = {"Sun", "Mon", "Tue", "Wed", "Thu", "Fri", "Sat"};
    constexpr const char* months[] = {"Jan", "Feb", "Mar", "Apr", "May", "Jun",
                                      "Jul", "Aug", "Sep", "Oct", "Nov", "Dec"};
    std::tm utc{};
    ::gmtime_r(&time, &utc);
    char text[96];
    std::snprintf(text, sizeof text, "%s, %02d %s %04d %02d:%02d:%02d GMT", days[utc.tm_wday],
                  utc.tm_mday, months[utc.tm_mon], utc.tm_year + 1900, utc.tm_hour, utc.tm_min,
                  utc.tm_sec);
    return text;
}

bool append_response_head(std::string& out, const message_head& request, const response_head& head,
                          bool keep_alive) {
    out.append("HTTP/1.1 ").append(std::to_string(head.status)).append(" ");
    out.append(reason_phrase(head.status)).append("\r\n");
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

void append_response(std::string& out, const message_head& request, const response& content,
                     bool keep_alive) {
    const response_head head{content.status, content.body.size(), content.type, content.headers};
    if (append_response_head(out, request, head, keep_alive)) out.append(content.body);
}

}  // namespace serving::http
