#pragma once
// Helpers for the sockets and buffers of clients.

#include <cerrno>

#include <raftkit/io/socket.hpp>

namespace serving {

/// Enables TCP keepalive, to detect a client that vanished without closing its connection. Probing
/// starts after `seconds` of silence, and three unanswered probes break the connection. If
/// `seconds` is 0, keepalive stays off. Unlike set_silence_limit(), keepalive does not affect a
/// live client that does not read its replies.
inline void enable_keepalive(const raftkit::tcp_socket& client, raftkit::u64 seconds) noexcept {
    if (seconds == 0) return;
    const auto set = [&](int level, int name, int value) {
        (void)::setsockopt(client.fd(), level, name, &value, sizeof value);
    };
    set(SOL_SOCKET, SO_KEEPALIVE, 1);
#if defined(TCP_KEEPIDLE) && defined(TCP_KEEPINTVL) && defined(TCP_KEEPCNT)
    const int idle = static_cast<int>(seconds);
    set(IPPROTO_TCP, TCP_KEEPIDLE, idle);
    set(IPPROTO_TCP, TCP_KEEPINTVL, idle / 3 > 0 ? idle / 3 : 1);
    set(IPPROTO_TCP, TCP_KEEPCNT, 3);
#endif
}

/// Returns whether the socket has unread input.
inline bool has_input(const raftkit::tcp_socket& client) noexcept {
    char first = 0;
    return ::recv(client.fd(), &first, 1, MSG_PEEK | MSG_DONTWAIT) > 0;
}

/// Returns whether the peer has closed or reset the connection. A close is not detected while the
/// socket still has unread input.
inline bool is_closed_by_peer(const raftkit::tcp_socket& peer) noexcept {
    char first = 0;
    const auto got = ::recv(peer.fd(), &first, 1, MSG_PEEK | MSG_DONTWAIT);
    return got == 0 || (got < 0 && errno != EAGAIN && errno != EINTR);
}

/// Frees a buffer's memory, which assigning an empty string or vector would not do.
template <class Buffer>
void release(Buffer& buffer) noexcept {
    Buffer().swap(buffer);
}

/// The capacity that an empty buffer may keep for the next request.
inline constexpr std::size_t idle_buffer_bytes_max = 64 * 1024;
template <class Buffer>
void release_if_large(Buffer& buffer) noexcept {
    if (buffer.empty() && buffer.capacity() > idle_buffer_bytes_max) release(buffer);
}

}  // namespace serving
