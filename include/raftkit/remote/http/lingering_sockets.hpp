#pragma once
// Closes connections on which the client may still be sending (RFC 9112, section 9.6).
//
// Closing a socket with unread input resets the connection, and the client may then lose the
// response that explains why its request was rejected. The server therefore closes only its own
// direction, and discards input until the client closes too.

#include <algorithm>
#include <array>
#include <list>
#include <utility>

#include <raftkit/io/clock.hpp>
#include <raftkit/io/detail/half_close.hpp>
#include <raftkit/io/detail/secret.hpp>
#include <raftkit/io/socket.hpp>
#include <raftkit/io/watcher.hpp>

RAFTKIT_NAMESPACE_BEGIN
namespace remote::http {

/// `Loop` has watch() and unwatch(), as drive::loop does. Use the object only on that event loop.
template <class Loop>
class lingering_sockets {
public:
    static constexpr duration timeout = seconds(30);

    explicit lingering_sockets(std::size_t count_max) : count_max_(count_max) {}

    /// Takes a socket that the event loop no longer watches, and closes it after discarding at
    /// most about `bytes_max` bytes. If `count_max` sockets linger, the oldest one is closed.
    void add(Loop& loop, tcp_socket socket, u64 bytes_max) {
        loop_ = &loop;
        raftkit::detail::stop_sending(socket);
        const auto is_open = [](const connection& each) { return each.socket.is_open(); };
        if (static_cast<std::size_t>(std::ranges::count_if(connections_, is_open)) >= count_max_)
            close(*std::ranges::find_if(connections_, is_open));
        connection& added = connections_.emplace_back();
        added.fd = socket.fd();
        added.socket = std::move(socket);
        added.deadline = monotonic_now() + timeout;
        added.bytes_left = bytes_max;
        added.owner = this;
        added.ready = [](watcher& self, u32) noexcept {
            static_cast<connection&>(self).owner->discard_input(static_cast<connection&>(self));
        };
        if (!loop.watch(added, poll_in)) connections_.pop_back();
    }

    void after_iteration(instant now) {
        for (connection& each : connections_) {
            if (now >= each.deadline) close(each);
        }
        connections_.remove_if([](const connection& each) { return !each.socket.is_open(); });
    }

private:
    struct connection : watcher {
        lingering_sockets* owner = nullptr;
        tcp_socket socket;
        instant deadline;
        u64 bytes_left = 0;
    };

    void discard_input(connection& lingering) {
        std::array<std::byte, 64u << 10> input;
        const result<u64> got = receive_some(lingering.socket, input);
        if (!got && got.why().code == errc::busy) return;
        if (!got) return close(lingering);
        // A pipelined request may contain credentials.
        raftkit::detail::wipe(input.data(), static_cast<std::size_t>(*got));
        lingering.bytes_left -= std::min(lingering.bytes_left, *got);
        if (lingering.bytes_left == 0) close(lingering);
    }

    // The connection stays listed until the iteration ends, because its callback may be running.
    void close(connection& lingering) {
        if (!lingering.socket.is_open()) return;
        loop_->unwatch(lingering);
        lingering.socket.close();
    }

    std::size_t count_max_;
    Loop* loop_ = nullptr;
    std::list<connection> connections_;  // the oldest first
};

}  // namespace remote::http
RAFTKIT_NAMESPACE_END
