#pragma once
// A port for requests without a body, such as those of Prometheus and of readiness probes. Its
// clients have no credentials, so it limits their connections and the work that they cause.

#include <algorithm>
#include <array>
#include <list>
#include <string>
#include <utility>

#include <raftkit/remote/http/lingering_sockets.hpp>
#include <raftkit/remote/http/reader.hpp>
#include <raftkit/remote/http/response.hpp>

RAFTKIT_NAMESPACE_BEGIN
namespace remote::http {

/// `Loop` has watch(), change() and unwatch(), as drive::loop does. Use the port only on that event
/// loop, which must not run after the port has been destroyed.
template <class Loop>
class port : private watcher {
public:
    port() = default;
    port(port&&) = delete;

    /// Starts to accept connections on `listener`. Returns the result of the loop's watch().
    /// `tls_advice` is passed to each `reader`.
    [[nodiscard]] auto open(Loop& loop, tcp_socket listener, const char* tls_advice = "") {
        loop_ = &loop;
        tls_advice_ = tls_advice;
        listener_ = std::move(listener);
        fd = listener_.fd();
        ready = [](watcher& self, u32) noexcept { static_cast<port&>(self).accept(); };
        return loop.watch(as_watcher(), poll_in);
    }

    /// Answers at most one request with `respond(const message_head&)`, and enforces the timeouts.
    /// Call it after each event-loop iteration, and at least once a second.
    void after_iteration(instant now, const auto& respond) {
        for (connection& each : connections_) {
            if (now - each.since >= connection_timeout) disconnect(each);
        }
        const auto is_closed = [](const connection& each) { return !each.socket.is_open(); };
        connections_.remove_if(is_closed);
        respond_to_next_client(respond);
        connections_.remove_if(is_closed);
        lingering_.after_iteration(now);
        if (now < accept_again_at_) return;
        accept_again_at_ = never;
        (void)loop_->change(as_watcher(), poll_in);
    }

private:
    static constexpr std::size_t connections_max = 16;
    // The time for reading a response and sending the next request. It is longer than Prometheus's
    // default scrape interval of one minute.
    static constexpr duration connection_timeout = seconds(75);

    struct connection : watcher {
        explicit connection(port& server)
            : watcher{-1, &on_ready}, owner(server), input({}, server.tls_advice_) {}

        enum class stage { receiving, waiting, sending };
        port& owner;
        stage current = stage::receiving;
        tcp_socket socket;
        instant since;
        reader<> input;
        std::string out;
        bool keep_alive = false;
    };

    watcher& as_watcher() noexcept { return *this; }
    static void on_ready(watcher& self, u32) noexcept {
        auto& client = static_cast<connection&>(self);
        if (client.current == connection::stage::receiving) client.owner.receive(client);
        if (client.current == connection::stage::sending) client.owner.send(client);
    }

    void accept() {
        auto next = accept_tcp(listener_);
        if (!next) {  // out of file descriptors
            (void)loop_->change(as_watcher(), 0);
            accept_again_at_ = monotonic_now() + milliseconds(100);
        }
        if (!next || !next->is_open()) return;
        if (connections_.size() >= connections_max) disconnect(connections_.front());
        connection& client = connections_.emplace_back(*this);
        client.fd = next->fd();
        client.socket = std::move(*next);
        client.since = monotonic_now();
        if (!loop_->watch(client, poll_in)) connections_.pop_back();
    }

    void receive(connection& client) {
        std::array<std::byte, 4096> chunk{};
        const auto got = receive_some(client.socket, chunk);
        if (!got && got.why().code == errc::busy) return;
        if (!got) return disconnect(client);
        client.input.append(as_text({chunk.data(), static_cast<std::size_t>(*got)}));
        read_request(client);
    }

    // A connection that waits for its response watches for `poll_out`, which keeps the event loop
    // from sleeping.
    void read_request(connection& client) {
        event next = client.input.next();
        if (next == event::end) next = client.input.next();
        const bool waits = next != event::need_more;
        client.current = waits ? connection::stage::waiting : connection::stage::receiving;
        (void)loop_->change(client, waits ? poll_out : poll_in);
    }

    // Answers only one request per event-loop iteration, because each request can make the server
    // format all metrics. The connections take turns.
    void respond_to_next_client(const auto& respond) {
        const auto client =
            std::ranges::find(connections_, connection::stage::waiting, &connection::current);
        if (client == connections_.end()) return;
        connections_.splice(connections_.end(), connections_, client);
        const message_head& request = client->input.head();
        const rejection& why = client->input.error();
        client->keep_alive = allows_next_request(request);
        append_response(client->out, request,
                        why.status != 0 ? rejection_response(why) : respond(request),
                        client->keep_alive);
        client->current = connection::stage::sending;
        client->since = monotonic_now();
        send(*client);
    }

    void send(connection& client) {
        const byte_span rest = as_bytes(client.out);
        const auto sent = send_some(client.socket, {&rest, 1});
        if (!sent) return disconnect(client);
        if (!client.out.erase(0, static_cast<std::size_t>(*sent)).empty()) return;
        if (client.keep_alive) return read_request(client);
        if (client.input.is_idle()) return disconnect(client);
        loop_->unwatch(client);
        lingering_.add(*loop_, std::move(client.socket), status_linger_bytes);
    }

    // Closes the connection. `client` stays in `connections_` until the event-loop iteration ends,
    // because its callback may still be on the stack.
    void disconnect(connection& client) {
        if (!client.socket.is_open()) return;
        loop_->unwatch(client);
        client.socket.close();
    }

    Loop* loop_ = nullptr;
    const char* tls_advice_ = "";
    tcp_socket listener_;
    instant accept_again_at_ = never;
    std::list<connection> connections_;  // The least recently accepted or served is first.
    lingering_sockets<Loop> lingering_{4};
};

}  // namespace remote::http
RAFTKIT_NAMESPACE_END
