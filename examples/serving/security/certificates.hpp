#pragma once
// A server's use of OpenSSL, apart from reading and writing data: the certificate files for peers
// and clients, the clients' handshakes, and reports about them. A build without OpenSSL uses the
// stubs in no_certificates.cpp.

#include <functional>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include <raftkit/remote/tls_option.hpp>
#include <serving/loop_handle.hpp>
#include <serving/options.hpp>

#include "channel.hpp"
#include "tls.hpp"
#include "unauthenticated_slots.hpp"

namespace serving {

struct tls_status {
    struct peer {
        raftkit::node_id id;
        bool secured = true;  ///< Whether all connections with the peer use TLS.
        /// Expiry of the peer's certificate in Unix time, or 0 if it has none.
        raftkit::i64 not_after = 0;
    };
    std::vector<peer> peers;  ///< The connected peers.
    struct file {
        std::string path;
        raftkit::i64 not_after = 0;  ///< The earliest expiry in the file, in Unix time.
        int urgency = 0;  ///< 1 if a certificate in the file is due for renewal, 2 if urgently.
    };
    std::vector<file> files;  ///< The certificate and CA files.
    std::vector<std::pair<const char*, raftkit::u64>> rejections;
};

class certificates {
public:
    explicit certificates(const options& opts);
    ~certificates();

    /// Returns the TLS setup of the connections to other nodes.
    peer_setup for_peers() const;
    /// Returns the TLS option of the --admin port. Call it after load().
    raftkit::remote::tls_option for_administrators() const;
    /// Loads or reloads the certificate, key and secret files. Blocks, and may be called on any
    /// thread. Returns why a file was rejected, or "".
    std::string load();
    /// Returns a number that increases whenever reloaded certificates or keys take effect.
    raftkit::u64 generation() const;

    struct warning {
        std::string text;
        bool urgent = false;
    };
    std::vector<warning> warnings() const;
    tls_status status(const peer_connections& link) const;

    /// Prepares for TLS clients. `on_established` receives each client whose handshake succeeds. A
    /// client that uses plain TCP receives the text `plain_tcp_reply`. Returns false on a system
    /// error.
    bool open(const loop_handle& loop, unauthenticated_slots& slots, const char* plain_tcp_reply,
              const std::function<void(channel)>& on_established);
    void start_handshake(raftkit::tcp_socket socket);
    void after_iteration();

#if defined(SERVING_TLS)
    /// Returns the credentials for clients, which are loaded only if --tls-port is set.
    const raftkit::tls::credentials& for_clients() const;
#endif

private:
    struct state;
    std::unique_ptr<state> state_;
};

}  // namespace serving
