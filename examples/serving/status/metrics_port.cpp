#include "metrics_port.hpp"

#include <algorithm>
#include <array>

#include <raftkit/io/clock.hpp>
#include <raftkit/server_tools.hpp>

namespace serving {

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
        if (client.current == connection::stage::receiving) receive(client);
        if (client.current == connection::stage::sending) send(client);
    };
    if (!loop_->watch(client, raftkit::poll_in)) connections_.pop_back();
}

void metrics_port::receive(connection& client) {
    std::array<std::byte, 4096> chunk{};
    const auto got = raftkit::receive_some(client.socket, chunk);
    if (!got && got.why().code == raftkit::errc::busy) return;
    if (!got) return disconnect(client);
    client.input.append(raftkit::as_text({chunk.data(), static_cast<std::size_t>(*got)}));
    read_request(client);
}

// A connection that waits for its response watches for `poll_out`, which keeps the event loop from
// sleeping.
void metrics_port::read_request(connection& client) {
    using event = http::reader::event;
    event next = client.input.next();
    if (next == event::end) next = client.input.next();
    const bool waits = next != event::need_more;
    client.current = waits ? connection::stage::waiting : connection::stage::receiving;
    loop_->change(client, waits ? raftkit::poll_out : raftkit::poll_in);
}

// Answers only one request per event-loop iteration, because each request can make the server
// format all metrics. The connections take turns.
void metrics_port::respond_to_next_client() {
    const auto client =
        std::ranges::find(connections_, connection::stage::waiting, &connection::current);
    if (client == connections_.end()) return;
    connections_.splice(connections_.end(), connections_, client);
    const http::message_head& request = client->input.head();
    const rejection& error = client->input.error();
    client->keep_alive = allows_next_request(request);
    http::append_response(client->out, request,
                          error.status != 0 ? rejection_response(error) : response_for(request),
                          client->keep_alive);
    client->current = connection::stage::sending;
    client->since = raftkit::monotonic_now();
    send(*client);
}

http::response metrics_port::response_for(const http::message_head& request) const {
    if (request.path() != "/metrics" && request.path() != "/readyz") {
        return {404,
                "this port serves only GET /metrics and GET /readyz; use the client port for "
                "other requests\n"};
    }
    if (!is_get_or_head(request)) return wrong_method_response(request);
    if (request.path() == "/readyz") return readiness_response(ready_());
    return metrics_response(metrics_());
}

void metrics_port::send(connection& client) {
    const raftkit::byte_span rest = raftkit::as_bytes(client.out);
    const auto sent = raftkit::send_some(client.socket, {&rest, 1});
    if (!sent) return disconnect(client);
    if (!client.out.erase(0, static_cast<std::size_t>(*sent)).empty()) return;
    if (client.keep_alive) return read_request(client);
    if (client.input.is_idle()) return disconnect(client);
    loop_->unwatch(client);
    lingering_.add(*loop_, std::move(client.socket), status_linger_bytes);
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
    const auto is_closed = [](const connection& each) { return !each.socket.is_open(); };
    connections_.remove_if(is_closed);
    respond_to_next_client();
    connections_.remove_if(is_closed);
    lingering_.after_iteration(now);
    if (now < accept_again_at_) return;
    accept_again_at_ = raftkit::never;
    loop_->change(accept_watcher_, raftkit::poll_in);
}

}  // namespace serving
