#pragma once
// The servers' TLS types. A build without OpenSSL has placeholders, and no option can enable TLS.

#include <functional>

#if defined(SERVING_TLS)
#include <raftkit/adapters/tls_stream.hpp>
#else
#include <raftkit/server_tools.hpp>
#endif
#include <raftkit/transport/tcp_transport.hpp>

namespace serving {

#if defined(SERVING_TLS)
using peer_setup = raftkit::tls::peers;
using peer_stream = raftkit::tls::stream;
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
using peer_setup = raftkit::server_tools::default_component;
using peer_stream = raftkit::tcp_streams::plain_stream;
struct client_tls {};
#endif

/// A reference to the connections of a node's transport, or of the link that several groups share.
struct peer_connections {
    using visitor = std::function<void(raftkit::node_id peer, const peer_stream&)>;

    template <class Link>
    peer_connections(const Link& link)
        : each_stream([&link](const visitor& visit) { link.each_stream(visit); }) {}

    std::function<void(const visitor&)> each_stream;
};

}  // namespace serving
