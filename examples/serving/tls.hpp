#pragma once
// The servers' TLS types. A build without OpenSSL has placeholders, and no option can enable TLS.

#if defined(SERVING_TLS)
#include <raftkit/adapters/tls_stream.hpp>
#endif
#include <raftkit/transport/tcp_transport.hpp>

namespace serving {

#if defined(SERVING_TLS)
using peer_transport = raftkit::tls::transport;
struct client_tls : raftkit::tls::session {
    client_tls(const raftkit::tls::credentials& credentials, bool dialled, std::string host)
        : session(credentials, dialled, {}, std::move(host)),
          keys(credentials),
          verified_generation(credentials.generation()) {}
    raftkit::tls::credentials keys;
    /// The value of `keys.generation()` when the peer's certificate was last verified. A different
    /// value means that the certificates have been reloaded since.
    raftkit::u64 verified_generation;
};
#else
using peer_transport = raftkit::tcp_transport;
struct client_tls {};
#endif

}  // namespace serving
