#pragma once
// Reports the server's state to systemd, for units with Type=notify. Each report is one datagram to
// the Unix socket that $NOTIFY_SOCKET names; see sd_notify(3).

#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#include <cstddef>
#include <cstdlib>
#include <string_view>

namespace serving {

/// Sends `state`, such as "READY=1", to the service manager. Does nothing if there is no service
/// manager. Never blocks, and returns false if the report was not sent.
inline bool notify_service_manager(std::string_view state) noexcept {
    const char* const variable = std::getenv("NOTIFY_SOCKET");
    const std::string_view path = variable != nullptr ? variable : "";
    sockaddr_un address{};
    const bool is_abstract = path.starts_with('@');
    if ((!is_abstract && !path.starts_with('/')) || path.size() >= sizeof address.sun_path)
        return false;
    address.sun_family = AF_UNIX;
    path.copy(address.sun_path, path.size());
    if (is_abstract) address.sun_path[0] = '\0';
    const int socket = ::socket(AF_UNIX, SOCK_DGRAM | SOCK_CLOEXEC, 0);
    if (socket < 0) return false;
    const auto size = static_cast<socklen_t>(offsetof(sockaddr_un, sun_path) + path.size());
    const bool sent = ::sendto(socket, state.data(), state.size(), MSG_DONTWAIT,
                               reinterpret_cast<const sockaddr*>(&address), size) >= 0;
    ::close(socket);
    return sent;
}

}  // namespace serving
