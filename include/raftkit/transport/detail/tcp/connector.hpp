#pragma once
// The interface through which the TCP transport gets its sockets from a custom network, instead of
// dialling and accepting them itself. transport/byte_stream.hpp implements it. The transport calls
// it only to set up connections, so no message passes through a virtual call.

#include <string>

#include <raftkit/base/instant.hpp>
#include <raftkit/io/socket.hpp>

RAFTKIT_NAMESPACE_BEGIN
namespace detail {

/// Only the event loop calls a connector. Only open() and close() may block.
class connector {
public:
    connector() = default;
    connector(connector&&) = delete;
    connector& operator=(connector&&) = delete;
    virtual ~connector() = default;

    /// Listens at `address`, unless it is empty. A connection that makes no progress for
    /// `silence_max` is closed.
    virtual result<void> open(const std::string& address, duration silence_max) noexcept = 0;
    /// Closes all connections, and waits for their threads. The connector can be opened again.
    virtual void close() noexcept = 0;
    /// Returns a descriptor that is readable while an incoming connection is pending.
    virtual int fd() const noexcept = 0;
    /// Returns the next pending connection, or a closed socket if there is none.
    virtual result<tcp_socket> accept() noexcept = 0;
    /// Starts to connect. The socket becomes readable when dial_outcome() is available.
    virtual result<tcp_socket> dial(const std::string& address) noexcept = 0;

    /// Reads the `error` object that precedes the data of a dialled connection.
    static result<void> dial_outcome(const tcp_socket& dialled) noexcept {
        error outcome;
        const result<u64> got =
            receive_some(dialled, std::as_writable_bytes(std::span(&outcome, 1)));
        if (!got || *got != sizeof outcome) return socket_error(io_errors.connect, ECONNRESET);
        if (outcome) return outcome;
        return {};
    }
};

}  // namespace detail
RAFTKIT_NAMESPACE_END
