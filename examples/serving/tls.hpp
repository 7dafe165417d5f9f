#pragma once
// The types of TLS, where the program was built with OpenSSL. Elsewhere no option turns it on.

#if defined(SERVING_TLS)
#include <raftkit/adapters/tls_stream.hpp>
#endif
#include <raftkit/transport/tcp_transport.hpp>

namespace serving {

#if defined(SERVING_TLS)
using peer_transport = raftkit::tls::transport;
struct client_tls : raftkit::tls::session {
    client_tls(const raftkit::tls::credentials& of, bool dialled, std::string host)
        : session(of, dialled, {}, std::move(host)), keys(of), judged(of.generation()) {}
    raftkit::tls::credentials keys;
    raftkit::u64 judged;  // by this generation of them
};
#else
using peer_transport = raftkit::tcp_transport;
struct client_tls {};
#endif

}  // namespace serving
