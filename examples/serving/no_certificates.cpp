// Replaces certificates.cpp in a build without OpenSSL. A server that is given TLS options then
// fails to start, with an explanation.
#include "certificates.hpp"

namespace serving {

struct certificates::state {
    bool asked_for;
};

certificates::certificates(const options& of)
    : state_(new state{of.protection.tls_port != 0 || of.protection.tls_cluster != "no" ||
                       of.protection.names_tls_files()}) {}
certificates::~certificates() = default;

peer_transport certificates::transport(const raftkit::tcp_options& numbers) const {
    return peer_transport(numbers);
}
std::string certificates::load() {
    return state_->asked_for ? "--tls-*: this program was built without OpenSSL; install OpenSSL "
                               "(apt install libssl-dev) and rebuild the program"
                             : "";
}
raftkit::u64 certificates::generation() const { return 0; }
std::vector<certificates::concern> certificates::concerns() const { return {}; }
certificate_facts certificates::facts(const peer_transport&) const { return {}; }

bool certificates::open(const loop_calls&, strangers&, const char*,
                        const std::function<void(channel)>&) {
    return true;
}
void certificates::shake_hands(raftkit::tcp_socket) {}
void certificates::turn_end() {}

}  // namespace serving
