#pragma once
// A server's use of OpenSSL, apart from reading and writing data: the certificate files for peers
// and clients, the clients' handshakes, and reports about them. A build without OpenSSL uses the
// stubs in no_certificates.cpp.

#include <functional>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "channel.hpp"
#include "loop_calls.hpp"
#include "options.hpp"
#include "strangers.hpp"
#include "tls.hpp"

namespace serving {

struct certificate_facts {
    struct peer {
        raftkit::node_id id;
        bool secured = true;  ///< Whether all connections with the peer use TLS.
        /// Expiry of the peer's certificate in Unix time, or 0 if it has none.
        raftkit::i64 not_after = 0;
    };
    std::vector<peer> peers;  ///< The connected peers.
    /// Each certificate file and its expiry.
    std::vector<std::pair<std::string, raftkit::i64>> files;
    std::vector<std::pair<const char*, raftkit::u64>> refused;
};

class certificates {
public:
    explicit certificates(const options& of);
    ~certificates();

    peer_transport transport(const raftkit::tcp_options& numbers) const;
    /// Loads or reloads the certificate, key and secret files. Blocks, and may be called on any
    /// thread. Returns why a file was rejected, or "".
    std::string load();
    /// Returns a number that increases whenever reloaded certificates or keys take effect.
    raftkit::u64 generation() const;

    struct concern {
        std::string text;
        bool pressing = false;
    };
    std::vector<concern> concerns() const;
    certificate_facts facts(const peer_transport& wire) const;

    /// Prepares for TLS clients. `welcome` receives each client whose handshake succeeds. A client
    /// that uses plain TCP receives the text `when_plain`. Returns false on a system error.
    bool open(const loop_calls& loop, strangers& among, const char* when_plain,
              const std::function<void(channel)>& welcome);
    void shake_hands(raftkit::tcp_socket with);
    void turn_end();

#if defined(SERVING_TLS)
    /// Returns the credentials for clients, which are loaded only if --tls-port is set.
    const raftkit::tls::credentials& for_clients() const;
#endif

private:
    struct state;
    std::unique_ptr<state> state_;
};

}  // namespace serving
