#pragma once
// A custom network of Unix domain sockets, whose addresses are paths. Pass
// byte_stream::adapter(unix_network()) to with().

#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#include <cerrno>
#include <string>

#include <raftkit/transport/byte_stream.hpp>

namespace custom {

class unix_network {
public:
    struct connection {
        raftkit::tcp_socket socket;  // This class closes any descriptor in its destructor.

        raftkit::result<raftkit::u64> read(raftkit::mutable_byte_span into) const {
            const ssize_t count = ::recv(socket.fd(), into.data(), into.size(), 0);
            if (count < 0) return failure("cannot read from a Unix socket");
            return static_cast<raftkit::u64>(count);
        }
        raftkit::result<void> write(raftkit::byte_span bytes) const {
            while (!bytes.empty()) {
                const ssize_t count = ::send(socket.fd(), bytes.data(), bytes.size(), MSG_NOSIGNAL);
                if (count < 0) return failure("cannot write to a Unix socket");
                bytes = bytes.subspan(static_cast<std::size_t>(count));
            }
            return {};
        }
        void close() const noexcept { ::shutdown(socket.fd(), SHUT_RDWR); }
    };

    raftkit::result<void> listen(const std::string& path) {
        // A process that has exited leaves its socket file behind.
        if (dial(path).why().os == ECONNREFUSED) ::unlink(path.c_str());
        raftkit::result<connection> bound = open_socket(path, ::bind);
        if (!bound) return bound.why();
        listener_ = std::move(*bound);
        if (::listen(listener_.socket.fd(), SOMAXCONN) != 0) return failure("cannot listen");
        return {};
    }
    raftkit::result<connection> accept() const {
        const int fd = ::accept(listener_.socket.fd(), nullptr, nullptr);
        if (fd < 0) return failure("cannot accept a connection");
        return connection{raftkit::tcp_socket(fd)};
    }
    static raftkit::result<connection> dial(const std::string& path) {
        return open_socket(path, ::connect);
    }
    // On Linux, this makes a waiting accept() fail, and every later one.
    void close() const noexcept { listener_.close(); }

private:
    static raftkit::error failure(const char* what) { return {raftkit::errc::io, errno, what}; }
    static raftkit::result<connection> open_socket(const std::string& path, auto attach) {
        sockaddr_un address{};
        address.sun_family = AF_UNIX;
        if (path.copy(address.sun_path, sizeof address.sun_path - 1) != path.size())
            return raftkit::error{raftkit::errc::io, ENAMETOOLONG, "cannot use a socket path"};
        connection opened{raftkit::tcp_socket(::socket(AF_UNIX, SOCK_STREAM, 0))};
        const int fd = opened.socket.fd();
        const timeval timeout{3, 0}, none{};  // connect() waits while the peer's backlog is full.
        ::setsockopt(fd, SOL_SOCKET, SO_SNDTIMEO, &timeout, sizeof timeout);
        if (attach(fd, reinterpret_cast<sockaddr*>(&address), sizeof address) != 0)
            return failure("cannot open a Unix socket");
        ::setsockopt(fd, SOL_SOCKET, SO_SNDTIMEO, &none, sizeof none);
        return opened;
    }

    connection listener_;
};

}  // namespace custom
