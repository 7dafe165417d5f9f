// Replaces certificates.cpp in a build without OpenSSL. A server that is given TLS options then
// fails to start, with an explanation.
#include "certificates.hpp"

namespace serving {

struct certificates::state {
    bool tls_requested;
};

certificates::certificates(const options& opts)
    : state_(new state{opts.protection.uses_tls() || opts.protection.names_tls_files()}) {}
certificates::~certificates() = default;

peer_setup certificates::for_peers() const { return {}; }
raftkit::remote::tls_option certificates::for_administrators() const { return {}; }
std::string certificates::load() {
    return state_->tls_requested
               ? "--tls-*: this program was built without OpenSSL; install OpenSSL "
                 "(apt install libssl-dev) and rebuild the program"
               : "";
}
raftkit::u64 certificates::generation() const { return 0; }
std::vector<certificates::warning> certificates::warnings() const { return {}; }
tls_status certificates::status(const peer_connections&) const { return {}; }

bool certificates::open(const loop_handle&, unauthenticated_slots&, const char*,
                        const std::function<void(channel)>&) {
    return true;
}
void certificates::start_handshake(raftkit::tcp_socket) {}
void certificates::after_iteration() {}

}  // namespace serving
