#pragma once
// The --metrics port, for Prometheus and readiness probes, which have no credentials. It answers
// GET /metrics and GET /readyz. It serves one request per connection, and limits the number of
// concurrent connections.

#include <functional>
#include <list>
#include <string>

#include <raftkit/base/instant.hpp>
#include <raftkit/io/socket.hpp>

#include "loop_calls.hpp"
#include "readiness.hpp"

namespace serving {

/// Returns a complete HTTP response that closes the connection.
std::string http_text(const char* status, const char* type, const std::string& body,
                      const std::string& more_headers = "");
std::string ready_text(const readiness_report& now);

class metrics_port {
public:
    raftkit::result<void> open(const loop_calls& loop, const std::string& address,
                               std::function<std::string()> metrics,
                               std::function<readiness_report()> ready);
    void turn_end(raftkit::instant now);

private:
    static constexpr std::size_t callers_max = 16, request_bytes_max = 16u << 10;
    static constexpr raftkit::duration stay_max = raftkit::seconds(10);

    struct caller : calling_watcher {
        raftkit::tcp_socket socket;
        raftkit::instant since;
        std::string in, out;
    };

    void accept();
    bool serve(caller& who);  // returns false when the connection should be closed
    std::string answer(std::string_view request) const;
    void end(caller& who);

    const loop_calls* loop_ = nullptr;
    std::function<std::string()> metrics_;
    std::function<readiness_report()> ready_;
    raftkit::tcp_socket listener_;
    calling_watcher accepts_;
    raftkit::instant accept_again_ = raftkit::never;
    std::list<caller> callers_;  // the oldest first
};

}  // namespace serving
