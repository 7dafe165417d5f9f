#pragma once
// What stands between a connection of the TCP transport and its socket. `plain_stream` is nothing;
// adapters/tls_stream.hpp is TLS. A stream never waits, and has the meanings of io/socket.hpp:
//
//   write(socket, pieces)   the bytes that it took: fewer than all only if the socket is full
//   unsent()                it took bytes that the socket did not; write() without pieces goes on
//   read(socket, into)      `busy`: none now; `not_found`: the end
//   unread()                read() has more, of which the poller knows nothing
//
// One that `secures` has these, too. `setup` is what all connections of a transport share.
//
//   setup.mode(), setup.secure_again()    below; how soon a plain link tries to be secured
//   setup.validate(who)                   at open()
//   setup.changed()                       once after whom it trusts has changed
//   begin(setup, who, peer)               `peer`: whom it dialled; none: it was accepted
//   secure(socket)                        a step of the handshake; `busy`: more has to come
//   secured()                             false: it was never begun, or the caller speaks plain
//   speaks_for(id), still_trusted()       false: failure() says why
//   failure()                             optional: none, or none that anybody has to be told

#include <string>

#include <raftkit/io/socket.hpp>
#include <raftkit/transport/tcp_options.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace tcp_streams {

enum class mode : u8 {
    plain,
    both,  // accepts either; dials secured, and plain if that fails. For the move between them
    secure
};

struct failure {
    const char* place = "";  // static: the same for every failure of its kind
    bool by_peer = false;
    std::string text;  // why, and what to do; of the peer it says "it"
};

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
