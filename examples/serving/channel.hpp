#pragma once
// A client's socket, with TLS or without: the calls of io/socket.hpp, and their meanings.

#include <memory>

#include <raftkit/io/socket.hpp>

namespace serving {

struct client_tls;

class channel {
public:
    explicit channel(raftkit::tcp_socket socket);
    channel(raftkit::tcp_socket socket, std::unique_ptr<client_tls> tls);  // after the handshake
    channel(channel&&) noexcept;
    ~channel();  // with close_notify, or curl takes the end for a cut

    const raftkit::tcp_socket& socket() const { return socket_; }
    bool secured() const { return tls_ != nullptr; }

    // Leaves no byte where the poller can't see it. Requires: room for 32 KiB.
    raftkit::result<raftkit::u64> read(raftkit::mutable_byte_span into);
    bool ended() const;  // right behind what was read; the poller may never tell
    raftkit::result<raftkit::u64> write(raftkit::byte_span bytes);
    // It took bytes that the socket did not: write nothing when that has room again.
    bool unsent() const;

    std::size_t memory() const;  // of what is unsent
    bool still_trusted();        // its certificate, by the CAs of now

private:
    raftkit::tcp_socket socket_;
    std::unique_ptr<client_tls> tls_;
};

}  // namespace serving
