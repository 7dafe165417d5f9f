#include "metrics_port.hpp"

#include <array>

#include <raftkit/io/clock.hpp>
#include <raftkit/server_tools.hpp>

namespace serving {

std::string http_response(const char* status, const char* type, const std::string& body,
                          const std::string& more_headers) {
    return std::string("HTTP/1.1 ") + status + "\r\nContent-Type: " + type +
           "\r\nConnection: close\r\nContent-Length: " + std::to_string(body.size()) + "\r\n" +
           more_headers + "\r\n" + body;
}

std::string readiness_response(const readiness_report& now) {
    if (now.ready) return http_response("200 OK", "text/plain", "ready\n");
    return http_response("503 Service Unavailable", "text/plain",
                         "not ready (" + std::string(now.state) + "): " + now.text + "\n");
}

raftkit::result<void> metrics_port::open(const loop_handle& loop, const std::string& address,
                                         std::function<std::string()> metrics,
                                         std::function<readiness_report()> ready) {
    loop_ = &loop;
    metrics_ = std::move(metrics);
    ready_ = std::move(ready);
    auto listener = raftkit::server_tools::listen_at(address);
    if (!listener) return listener.why();
    listener_ = std::move(*listener);
    accept_watcher_.fd = listener_.fd();
    accept_watcher_.callback = [this](raftkit::u32) { accept(); };
    if (loop.watch(accept_watcher_, raftkit::poll_in)) return {};
    return raftkit::error{raftkit::errc::io, errno, "io/poller.add"};
}

// Accepts only one connection per event-loop iteration, because each connection can make the server
// format all metrics.
void metrics_port::accept() {
    auto next = raftkit::accept_tcp(listener_);
    if (!next) {  // out of file descriptors
        loop_->change(accept_watcher_, 0);
        accept_again_at_ = raftkit::monotonic_now() + raftkit::milliseconds(100);
    }
    if (!next || !next->is_open()) return;
    if (connections_.size() >= connections_max) disconnect(connections_.front());
    connection& client = connections_.emplace_back();
    client.fd = next->fd();
    client.socket = std::move(*next);
    client.since = raftkit::monotonic_now();
    client.callback = [this, &client](raftkit::u32) {
        if (!serve(client)) disconnect(client);
    };
    if (!loop_->watch(client, raftkit::poll_in)) connections_.pop_back();
}

bool metrics_port::serve(connection& client) {
    if (client.out.empty()) {
        std::array<std::byte, 4096> chunk{};
        const auto got = raftkit::receive_some(client.socket, chunk);
        if (!got) return got.why().code == raftkit::errc::busy;
        client.in += raftkit::as_text({chunk.data(), static_cast<std::size_t>(*got)});
        if (client.in.find("\n\r\n") == client.in.npos && client.in.find("\n\n") == client.in.npos)
            return client.in.size() <= request_bytes_max;
        client.out = response_for(client.in);
        loop_->change(client, raftkit::poll_out);
    }
    const raftkit::byte_span rest = raftkit::as_bytes(client.out);
    const auto sent = raftkit::send_some(client.socket, {&rest, 1});
    return sent && !client.out.erase(0, static_cast<std::size_t>(*sent)).empty();
}

std::string metrics_port::response_for(std::string_view request) const {
    const std::string_view request_line = request.substr(0, request.find_first_of(" ?", 4));
    if (request_line == "GET /metrics")
        return http_response("200 OK", "text/plain; version=0.0.4", metrics_());
    if (request_line == "GET /readyz") return readiness_response(ready_());
    return http_response(
        "404 Not Found", "text/plain",
        "this port serves only GET /metrics and GET /readyz; use the client port for "
        "other requests\n");
}

// Closes the connection. `client` stays in `connections_` until the event-loop iteration ends,
// because its callback may still be on the stack.
void metrics_port::disconnect(connection& client) {
    if (!client.socket.is_open()) return;
    loop_->unwatch(client);
    client.socket.close();
}

void metrics_port::after_iteration(raftkit::instant now) {
    for (connection& each : connections_) {
        if (now - each.since >= connection_timeout) disconnect(each);
    }
    connections_.remove_if([](const connection& each) { return !each.socket.is_open(); });
    if (now < accept_again_at_) return;
    accept_again_at_ = raftkit::never;
    loop_->change(accept_watcher_, raftkit::poll_in);
}

}  // namespace serving
