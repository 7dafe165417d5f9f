#pragma once
// Closes connections on which the client may still be sending (RFC 9112, section 9.6).
//
// Closing a socket with unread input resets the connection, and the client may then lose the
// response that explains why its request was rejected. The server therefore closes only its own
// direction, and discards input until the client closes too.

#include <list>

#include <raftkit/base/instant.hpp>
#include <raftkit/io/socket.hpp>

#include <serving/loop_handle.hpp>

namespace serving {

class lingering_sockets {
public:
    static constexpr raftkit::duration timeout = raftkit::seconds(30);

    explicit lingering_sockets(std::size_t count_max) : count_max_(count_max) {}

    /// Takes a socket that the event loop no longer watches, and closes it after discarding at
    /// most about `bytes_max` bytes. If `count_max` sockets linger, the oldest one is closed.
    void add(const loop_handle& loop, raftkit::tcp_socket socket, raftkit::u64 bytes_max);
    void after_iteration(raftkit::instant now);

private:
    struct entry : callback_watcher {
        raftkit::tcp_socket socket;
        raftkit::instant deadline;
        raftkit::u64 bytes_left = 0;
    };

    void discard_input(entry& lingering);
    void close(entry& lingering);

    std::size_t count_max_;
    const loop_handle* loop_ = nullptr;
    std::list<entry> entries_;  // the oldest first
};

}  // namespace serving
