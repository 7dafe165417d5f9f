#pragma once
// Writes HTTP/1.1 responses.

#include <cstdint>
#include <ctime>
#include <string>
#include <string_view>

#include "http_head.hpp"

namespace serving::http {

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

}  // namespace serving::http
