#pragma once
// Socket pairs, through which a thread exchanges a stream of bytes with an event loop.

#include <poll.h>
#include <sys/socket.h>

#include <array>

#include <raftkit/base/instant.hpp>
#include <raftkit/io/socket.hpp>

RAFTKIT_NAMESPACE_BEGIN
namespace detail {

/// Opens two connected sockets, which neither block nor leak into child processes.
inline result<std::array<tcp_socket, 2>> open_socket_pair() noexcept {
    std::array<int, 2> ends{};
#if defined(SOCK_NONBLOCK) && !defined(RAFTKIT_PORTABLE)
    if (::socketpair(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0, ends.data()) != 0)
        return socket_error(io_errors.socket_open, errno);
#else
    if (::socketpair(AF_UNIX, SOCK_STREAM, 0, ends.data()) != 0)
        return socket_error(io_errors.socket_open, errno);
    for (const int end : ends) {
        ::fcntl(end, F_SETFL, O_NONBLOCK);
        ::fcntl(end, F_SETFD, FD_CLOEXEC);
    }
#endif
    return std::array{tcp_socket(ends[0]), tcp_socket(ends[1])};
}

/// Blocks until `socket` is readable or closed. Returns false if `timeout` has passed first.
inline bool wait_for_input(const tcp_socket& socket, duration timeout) noexcept {
    pollfd watched{socket.fd(), POLLIN, 0};
    return ::poll(&watched, 1, static_cast<int>(timeout.ns / 1'000'000)) != 0;
}
/// Blocks until `socket` is writable or closed.
inline void wait_for_space(const tcp_socket& socket) noexcept {
    pollfd watched{socket.fd(), POLLOUT, 0};
    ::poll(&watched, 1, -1);
}
/// Ends both directions of `socket`, and thereby every wait for it. Thread-safe.
inline void interrupt(const tcp_socket& socket) noexcept { ::shutdown(socket.fd(), SHUT_RDWR); }

}  // namespace detail
RAFTKIT_NAMESPACE_END
