#pragma once
// The HTTP responses that kvd's client port and the --metrics port have in common.

#include <serving/http/http_response.hpp>

#include "readiness.hpp"

namespace serving {

/// How much input a status endpoint discards after its last response; see `lingering_sockets`.
inline constexpr std::uint64_t status_linger_bytes = 16u << 20;

inline http::response metrics_response(std::string metrics) {
    return {200, std::move(metrics), "text/plain; version=0.0.4"};
}

inline http::response readiness_response(const readiness_report& now) {
    if (now.ready) return {200, "ready\n"};
    return {503, "not ready (" + std::string(now.state) + "): " + now.text + "\n"};
}

inline http::response rejection_response(const rejection& why) {
    return {why.status, why.reason + "\n"};
}

inline bool is_get_or_head(const http::message_head& request) {
    return request.method == "GET" || request.method == "HEAD";
}

inline http::response wrong_method_response(const http::message_head& request) {
    return {.status = 405,
            .body = "this path accepts GET and HEAD, not " + request.method + "\n",
            .headers = "Allow: GET, HEAD\r\n"};
}

/// Returns whether the connection may stay open after the response to `request`. The status
/// endpoints read no body, so a request that has one is the last on its connection.
inline bool allows_next_request(const http::message_head& request) {
    return request.keep_alive && !request.has_body();
}

}  // namespace serving
