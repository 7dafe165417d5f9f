#include "data_socket.hpp"

#include <sys/stat.h>
#include <sys/un.h>

#include <cstring>

#include <raftkit/io/files.hpp>

namespace serving {

namespace {

using raftkit::errc;
using raftkit::error;

struct place {
    sockaddr_un address{};
    raftkit::posix_file directory;  // stays open while the address is in use

    const sockaddr* get() const { return reinterpret_cast<const sockaddr*>(&address); }
};

// Returns the address of the Unix socket in `directory`. Such an address holds only about 100
// bytes. If the path is longer, the directory is opened and addressed as /proc/self/fd/N.
raftkit::result<place> place_in(const std::string& directory) {
    place made;
    made.address.sun_family = AF_UNIX;
    std::string path = directory + "/" + data_socket_name;
#if defined(__linux__)
    if (path.size() >= sizeof made.address.sun_path) {
        made.directory = raftkit::posix_file(::open(directory.c_str(), O_PATH | O_CLOEXEC));
        if (!made.directory.is_open())
            return error{errno == ENOENT ? errc::not_found : errc::io, errno, "its directory"};
        path = "/proc/self/fd/" + std::to_string(made.directory.fd()) + "/" + data_socket_name;
    }
#endif
    if (path.size() >= sizeof made.address.sun_path)
        return error{errc::too_large, ENAMETOOLONG, "its path is too long for a socket"};
    std::memcpy(made.address.sun_path, path.c_str(), path.size() + 1);
    return made;
}

raftkit::result<raftkit::tcp_socket> open_socket() {
    raftkit::tcp_socket made(::socket(AF_UNIX, SOCK_STREAM, 0));
    if (!made.is_open()) return error{errc::io, errno, "socket"};
    ::fcntl(made.fd(), F_SETFD, FD_CLOEXEC);
    ::fcntl(made.fd(), F_SETFL, O_NONBLOCK);
    return made;
}

}  // namespace

raftkit::result<raftkit::tcp_socket> listen_in(const std::string& directory) {
    const auto at = place_in(directory);
    if (!at) return at.why();
    auto made = open_socket();
    if (!made) return made;
    remove_socket(directory);
    // On Linux, bind() creates the socket file with the permissions that fchmod() has set on the
    // descriptor.
    (void)::fchmod(made->fd(), 0600);
    if (::bind(made->fd(), at->get(), sizeof at->address) != 0)
        return error{errc::io, errno, "bind"};
#if !defined(__linux__)
    // No client can connect before listen(), so setting the mode after bind() is safe.
    if (::chmod(at->address.sun_path, 0600) != 0) return error{errc::io, errno, "chmod"};
#endif
    if (::listen(made->fd(), 8) != 0) return error{errc::io, errno, "listen"};
    return made;
}

void remove_socket(const std::string& directory) {
    const std::string path = directory + "/" + data_socket_name;
    struct stat seen {};
    if (::lstat(path.c_str(), &seen) == 0 && S_ISSOCK(seen.st_mode)) ::unlink(path.c_str());
}

raftkit::result<raftkit::tcp_socket> connect_in(const std::string& directory) {
    const auto at = place_in(directory);
    if (!at) return at.why();
    auto made = open_socket();
    if (!made || ::connect(made->fd(), at->get(), sizeof at->address) == 0) return made;
    const bool nobody = errno == ENOENT || errno == ENOTDIR || errno == ECONNREFUSED;
    return error{nobody ? errc::not_found : errc::io, errno, "connect"};
}

}  // namespace serving
