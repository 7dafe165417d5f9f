#pragma once
// The meaning of an HTTP message's start line and headers, according to RFC 9110 and RFC 9112.

#include <cstdint>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include <raftkit/server_tools.hpp>

#include <serving/security/browser_rules.hpp>

#include "http_syntax.hpp"

namespace serving::http {

/// The validated head of a request or a response.
struct message_head {
    std::string method;  ///< Empty in a response.
    /// The path and query of a request, without the scheme and host of an absolute URL.
    std::string target;
    int status = 0;  ///< 0 in a request.
    bool is_http_1_0 = false;
    /// Whether another message may follow on the connection.
    bool keep_alive = false;
    /// Whether the client waits for "100 Continue" before it sends the body.
    bool expects_continue = false;
    bool is_chunked = false;
    std::uint64_t content_length = 0;  ///< 0 if the body is chunked.

    /// The names and values of all headers except Authorization.
    std::vector<std::pair<std::string, std::string>> fields;
    /// The value of the Authorization header. It is empty if the request has several.
    raftkit::server_tools::secret authorization;
    int authorization_count = 0;
    sender_headers sender;

    std::string_view path() const { return std::string_view(target).substr(0, target.find('?')); }
    bool has_body() const { return is_chunked || content_length != 0; }
    /// Returns the values of the headers called `name`, whose letter case does not matter.
    std::vector<std::string_view> values_of(std::string_view name) const;
};

/// The reason for rejecting headers that do not determine the length of the body.
inline constexpr const char* invalid_framing =
    "the length of the body is ambiguous: send either one Content-Length with a decimal number, or "
    "Transfer-Encoding: chunked (HTTP/1.1 only)";

/// Returns whether RFC 9110 or RFC 5789 defines `method`.
bool is_standard_method(std::string_view method);

/// Returns whether the request is a GET or HEAD of a status endpoint. Health checks are often
/// written by hand, so such a request may omit Host and end its lines with LF alone. It must then
/// have no body and is the last on its connection, so a proxy cannot disagree about what follows.
bool is_status_request(std::string_view method, std::string_view target);

/// Validates a parsed head, and stores its meaning in `into`. After a rejection, the connection
/// must be closed, because the start of the next message is unknown.
rejection interpret_head(message_kind kind, const head_syntax& syntax, message_head& into);

}  // namespace serving::http
