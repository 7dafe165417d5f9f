#include "data_socket.hpp"

#include <sys/stat.h>
#include <sys/un.h>

#include <cstring>

#include <raftkit/io/files.hpp>

namespace serving {

namespace {

using raftkit::errc;
using raftkit::error;

struct unix_address {
    sockaddr_un address{};
    raftkit::posix_file directory;  // stays open while the address is in use

    const sockaddr* get() const { return reinterpret_cast<const sockaddr*>(&address); }
};

// Returns the address of the Unix socket in `directory`. Such an address holds only about 100
// bytes. If the path is longer, the directory is opened and addressed as /proc/self/fd/N.
raftkit::result<unix_address> socket_address_in(const std::string& directory) {
    unix_address target;
    target.address.sun_family = AF_UNIX;
    std::string path = directory + "/" + data_socket_name;
#if defined(__linux__)
    if (path.size() >= sizeof target.address.sun_path) {
        target.directory = raftkit::posix_file(::open(directory.c_str(), O_PATH | O_CLOEXEC));
        if (!target.directory.is_open())
            return error{errno == ENOENT ? errc::not_found : errc::io, errno, "its directory"};
        path = "/proc/self/fd/" + std::to_string(target.directory.fd()) + "/" + data_socket_name;
    }
#endif
    if (path.size() >= sizeof target.address.sun_path)
        return error{errc::too_large, ENAMETOOLONG, "its path is too long for a socket"};
    std::memcpy(target.address.sun_path, path.c_str(), path.size() + 1);
    return target;
}

raftkit::result<raftkit::tcp_socket> open_socket() {
    raftkit::tcp_socket endpoint(::socket(AF_UNIX, SOCK_STREAM, 0));
    if (!endpoint.is_open()) return error{errc::io, errno, "socket"};
    ::fcntl(endpoint.fd(), F_SETFD, FD_CLOEXEC);
    ::fcntl(endpoint.fd(), F_SETFL, O_NONBLOCK);
    return endpoint;
}

}  // namespace

raftkit::result<raftkit::tcp_socket> listen_on_data_socket(const std::string& directory) {
    const auto at = socket_address_in(directory);
    if (!at) return at.why();
    auto endpoint = open_socket();
    if (!endpoint) return endpoint;
    remove_data_socket(directory);
    // On Linux, bind() creates the socket file with the permissions that fchmod() has set on the
    // descriptor.
    (void)::fchmod(endpoint->fd(), 0600);
    if (::bind(endpoint->fd(), at->get(), sizeof at->address) != 0)
        return error{errc::io, errno, "bind"};
#if !defined(__linux__)
    // No client can connect before listen(), so setting the mode after bind() is safe.
    if (::chmod(at->address.sun_path, 0600) != 0) return error{errc::io, errno, "chmod"};
#endif
    if (::listen(endpoint->fd(), 8) != 0) return error{errc::io, errno, "listen"};
    return endpoint;
}

void remove_data_socket(const std::string& directory) {
    const std::string path = directory + "/" + data_socket_name;
    struct stat seen {};
    if (::lstat(path.c_str(), &seen) == 0 && S_ISSOCK(seen.st_mode)) ::unlink(path.c_str());
}

raftkit::result<raftkit::tcp_socket> connect_to_data_socket(const std::string& directory) {
    const auto at = socket_address_in(directory);
    if (!at) return at.why();
    auto endpoint = open_socket();
    if (!endpoint || ::connect(endpoint->fd(), at->get(), sizeof at->address) == 0) return endpoint;
    const bool no_server = errno == ENOENT || errno == ENOTDIR || errno == ECONNREFUSED;
    return error{no_server ? errc::not_found : errc::io, errno, "connect"};
}

}  // namespace serving
