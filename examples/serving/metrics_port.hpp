#pragma once
// The --metrics port, for Prometheus and readiness probes, which have no credentials. It answers
// GET /metrics and GET /readyz. It serves one request per connection, and limits the number of
// concurrent connections.

#include <functional>
#include <list>
#include <string>

#include <raftkit/base/instant.hpp>
#include <raftkit/io/socket.hpp>

#include "loop_handle.hpp"
#include "readiness.hpp"

namespace serving {

/// Returns a complete HTTP response that closes the connection.
std::string http_response(const char* status, const char* type, const std::string& body,
                          const std::string& more_headers = "");
std::string readiness_response(const readiness_report& now);

class metrics_port {
public:
    raftkit::result<void> open(const loop_handle& loop, const std::string& address,
                               std::function<std::string()> metrics,
                               std::function<readiness_report()> ready);
    void after_iteration(raftkit::instant now);

private:
    static constexpr std::size_t connections_max = 16, request_bytes_max = 16u << 10;
    static constexpr raftkit::duration connection_timeout = raftkit::seconds(10);

    struct connection : callback_watcher {
        raftkit::tcp_socket socket;
        raftkit::instant since;
        std::string in, out;
    };

    void accept();
    bool serve(connection& client);  // returns false when the connection should be closed
    std::string response_for(std::string_view request) const;
    void disconnect(connection& client);

    const loop_handle* loop_ = nullptr;
    std::function<std::string()> metrics_;
    std::function<readiness_report()> ready_;
    raftkit::tcp_socket listener_;
    callback_watcher accept_watcher_;
    raftkit::instant accept_again_at_ = raftkit::never;
    std::list<connection> connections_;  // the oldest first
};

}  // namespace serving
