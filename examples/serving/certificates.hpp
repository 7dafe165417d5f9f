#pragma once
// All that a server does with OpenSSL beside reading and writing: its files for peers and for
// clients, the handshakes of clients, and what is told of both. Built without OpenSSL it has none.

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
        bool secured = true;         // all connections with it
        raftkit::i64 not_after = 0;  // of the certificate that they began with; 0: none
    };
    std::vector<peer> peers;                                  // that are connected
    std::vector<std::pair<std::string, raftkit::i64>> files;  // when each ends
    std::vector<std::pair<const char*, raftkit::u64>> refused;
};

class certificates {
public:
    explicit certificates(const options& of);
    ~certificates();

    peer_transport transport(const raftkit::tcp_options& numbers) const;
    // Blocks; any thread. Why some files are not taken, or nothing.
    std::string load();
    raftkit::u64 generation() const;  // rises whenever other files are in force

    struct concern {
        std::string text;
        bool pressing = false;
    };
    std::vector<concern> concerns() const;
    certificate_facts facts(const peer_transport& wire) const;

    // `welcome` gets each client whose handshake has ended well. One that speaks plain TCP is told
    // `when_plain`.
    bool open(const loop_calls& loop, strangers& among, const char* when_plain,
              const std::function<void(channel)>& welcome);
    void shake_hands(raftkit::tcp_socket with);
    void turn_end();

#if defined(SERVING_TLS)
    const raftkit::tls::credentials& for_clients() const;  // loaded if there is a --tls-port
#endif

private:
    struct state;
    std::unique_ptr<state> state_;
};

}  // namespace serving
