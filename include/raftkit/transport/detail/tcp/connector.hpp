#pragma once
// The function table through which the TCP transport gets its sockets from a custom network,
// instead of dialling and accepting them itself. transport/byte_stream.hpp implements it. The
// transport calls it only to set up connections, so no message passes through an indirect call.

#include <string>

#include <raftkit/base/instant.hpp>
#include <raftkit/io/socket.hpp>

RAFTKIT_NAMESPACE_BEGIN
namespace detail {

/// Only the event loop calls a connector. Only open() and close() may block.
struct connector {
    /// Listens at `address`, unless it is empty. A connection that makes no progress for
    /// `silence_max` is closed. Returns a descriptor that is readable while an incoming connection
    /// is pending.
    result<int> (*open)(connector&, const std::string& address, duration silence_max) noexcept;
    /// Closes all connections, and waits for their threads. The connector can be opened again.
    void (*close)(connector&) noexcept;
    /// Returns the next pending connection, or a closed socket if there is none.
    result<tcp_socket> (*accept)(connector&) noexcept;
    /// Starts to connect. The socket becomes readable when dial_outcome() is available.
    result<tcp_socket> (*dial)(connector&, const std::string& address) noexcept;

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
