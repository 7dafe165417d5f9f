#pragma once
// Closing a socket that has unread input resets the connection, and the peer may then lose the last
// reply. A server therefore closes only its sending side, and reads until the peer closes.

#include <sys/socket.h>

#include <raftkit/io/socket.hpp>

RAFTKIT_NAMESPACE_BEGIN
namespace detail {

inline void stop_sending(const tcp_socket& socket) noexcept { ::shutdown(socket.fd(), SHUT_WR); }

}  // namespace detail
RAFTKIT_NAMESPACE_END
