#pragma once
// A client's connection, with or without TLS. Reads and writes behave like those of io/socket.hpp.

#include <memory>

#include <raftkit/io/socket.hpp>

namespace serving {

struct client_tls;

class channel {
public:
    explicit channel(raftkit::tcp_socket socket);
    /// Wraps a TLS connection whose handshake is complete.
    channel(raftkit::tcp_socket socket, std::unique_ptr<client_tls> tls);
    channel(channel&&) noexcept;
    /// Sends the TLS close_notify alert, without which curl reports a truncated response.
    ~channel();

    const raftkit::tcp_socket& socket() const { return socket_; }
    bool secured() const { return tls_ != nullptr; }

    /// Reads whole TLS records, so that no input stays in a buffer that the poller cannot see.
    /// `into` must have space for 32 KiB.
    raftkit::result<raftkit::u64> read(raftkit::mutable_byte_span into);
    /// Returns whether the last read() also reached the end of the TLS stream. Check this after
    /// each read, because the poller might not report another event for the socket.
    bool at_end_of_stream() const;
    raftkit::result<raftkit::u64> write(raftkit::byte_span bytes);
    /// Returns whether TLS holds output that the socket has not accepted. To send that output, call
    /// write() with an empty span when the socket is writable.
    bool has_unsent_output() const;

    /// Returns the bytes allocated for the TLS send and receive buffers, or 0 without TLS.
    std::size_t buffer_bytes() const;
    /// Returns whether the client's certificate is still valid under the current CA certificates.
    bool still_trusted();

    /// If this is not 0, the server closes the connection through `lingering_sockets`, and discards
    /// up to this many bytes.
    raftkit::u64 linger_bytes = 0;
    /// Ends TLS as the destructor does, and returns the socket. The channel is unusable afterwards.
    raftkit::tcp_socket release_socket();

private:
    raftkit::tcp_socket socket_;
    std::unique_ptr<client_tls> tls_;
};

}  // namespace serving
