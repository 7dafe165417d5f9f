#pragma once
// The responses to /metrics and /readyz.

#include <string>
#include <utility>

#include <raftkit/remote/http/response.hpp>
#include <raftkit/remote/monitoring/readiness.hpp>

RAFTKIT_NAMESPACE_BEGIN
namespace remote::monitoring {

inline http::response metrics_response(std::string metrics) {
    return {200, std::move(metrics), "text/plain; version=0.0.4"};
}

inline http::response readiness_response(const readiness_report& now) {
    if (now.ready) return {200, "ready\n"};
    return {503, "not ready (" + std::string(now.state) + "): " + now.text + "\n"};
}

}  // namespace remote::monitoring
RAFTKIT_NAMESPACE_END
