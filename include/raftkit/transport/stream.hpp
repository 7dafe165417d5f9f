#pragma once
// A stream is the layer between a connection of the TCP transport and its socket. `plain_stream`
// passes bytes through, and adapters/tls_stream.hpp implements TLS. The transport calls a stream on
// its event loop, so a stream must never block. Errors have the same meanings as in io/socket.hpp.
//
// Every stream has a type `setup`, for the settings that all connections of a transport share, a
// constant `secures`, and these functions:
//
//   write(socket, pieces)   Returns the number of bytes accepted, which is less than the total only
//                           if the socket is full.
//   unsent()                Returns whether the stream holds output that the socket has not
//                           accepted. A write() without pieces continues sending that output.
//   read(socket, into)      Returns the number of bytes read. Fails with `busy` if none are
//                           available now, and with `not_found` at the end of the input.
//   unread()                Returns whether the stream holds input that the poller cannot see.
//
// If `secures` is true, the stream and its setup also have these functions:
//
//   setup.mode()            Returns the `mode`, which is defined below.
//   setup.secure_again()    Returns the interval between attempts to secure a plain connection.
//   setup.validate(who)     Checks the settings when the transport is opened.
//   setup.changed()         Returns true once after the set of trusted peers has changed.
//   begin(setup, who, peer) Prepares the handshake. `who` is this node's identity. `peer` is the
//                           dialled node, or 0 for an accepted connection.
//   secure(socket)          Runs one step of the handshake. Fails with `busy` if more are needed.
//   secured()               Returns false if begin() was never called or the peer uses plain TCP.
//   speaks_for(id)          Returns whether the peer may act as node `id`.
//   still_trusted()         Returns whether the peer is trusted under the current credentials.
//   failure()               Returns an optional `failure`, which is empty if there is nothing to
//                           report. It explains a false result of speaks_for() or still_trusted().

#include <string>

#include <raftkit/io/socket.hpp>
#include <raftkit/transport/tcp_options.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace tcp_streams {

/// Selects whether connections are secured.
enum class mode : u8 {
    /// All connections use plain TCP.
    plain,
    /// Accepts both kinds of connection. Dials a secured connection first, and a plain one if the
    /// handshake fails. This mode is for migrating a running cluster.
    both,
    /// All connections must be secured.
    secure
};

/// Describes why a stream could not be secured or is no longer trusted.
struct failure {
    /// The text for `error::where`. It must be a static string, and equal for all failures of one
    /// kind.
    const char* place = "";
    /// True if the peer rejected this node.
    bool by_peer = false;
    /// The cause and the remedy. The text refers to the peer as "it".
    std::string text;
};

/// The stream of `tcp_transport`, which passes bytes to and from the socket unchanged.
struct plain_stream {
    using setup = no_setup;
    static constexpr bool secures = false;

    static result<u64> write(const tcp_socket& to, std::span<const byte_span> pieces) noexcept {
        return send_some(to, pieces);
    }
    static constexpr bool unsent() noexcept { return false; }
    static result<u64> read(const tcp_socket& from, mutable_byte_span into) noexcept {
        return receive_some(from, into);
    }
    static constexpr bool unread() noexcept { return false; }
};

}  // namespace tcp_streams

RAFTKIT_NAMESPACE_END
