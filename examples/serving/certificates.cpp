#include "certificates.hpp"

#include <algorithm>
#include <cstdlib>
#include <cstring>

#include <raftkit/server_tools.hpp>

#include "client_address.hpp"
#include "handshakes.hpp"

namespace serving {

namespace {

namespace tls = raftkit::tls;
constexpr raftkit::i64 day = 86'400;

// Returns the private key's passphrase, and erases it from the environment. Other processes can
// read this process's environment for as long as it runs.
tls::secret take_passphrase() {
    char* const text = std::getenv("TLS_KEY_FILE_PASS");
    if (text == nullptr) return {};
    tls::secret kept{std::string_view(text)};
    raftkit::server_tools::wipe(text, std::strlen(text));
    return kept;
}

tls::files client_files(const protection_options& of, const tls::secret& passphrase) {
    return {.cert_file = of.cert_file,
            .key_file = of.key_file,
            .ca_file = of.ca_file,
            .passphrase = passphrase,
            .for_clients = true,
            .auth_clients = of.auth_clients == "yes"  ? tls::client_certificates::yes
                            : of.auth_clients == "no" ? tls::client_certificates::no
                                                      : tls::client_certificates::optional,
            .names = {"--tls-cert-file", "--tls-key-file", "--tls-ca-cert-file",
                      "--tls-cluster-secret-file", "TLS_KEY_FILE_PASS", "--tls-expected-peer-name",
                      "--tls-cluster yes"}};
}

tls::files peer_files(const protection_options& of, const tls::secret& passphrase) {
    tls::files made = client_files(of, passphrase);
    made.for_clients = false;
    made.secret_file = of.cluster_secret_file;
    if (!made.secret_file.empty()) made.cert_file = made.key_file = made.ca_file = "";
    const auto prefer = [](const std::string& own, const char* option, std::string& path,
                           const char*& name) {
        if (own.empty()) return;
        path = own;
        name = option;
    };
    prefer(of.cluster_cert_file, "--tls-cluster-cert-file", made.cert_file, made.names.cert_file);
    prefer(of.cluster_key_file, "--tls-cluster-key-file", made.key_file, made.names.key_file);
    prefer(of.cluster_ca_file, "--tls-cluster-ca-cert-file", made.ca_file, made.names.ca_file);
    return made;
}

}  // namespace

struct certificates::state {
    state(const options& told, const tls::secret& passphrase)
        : of(&told),
          peers(peer_files(told.protection, passphrase)),
          clients(client_files(told.protection, passphrase)),
          callers(clients) {
        if (told.protection.tls_cluster != "no") used.push_back(peers);
        if (told.protection.tls_port != 0) used.push_back(clients);
    }
    const options* of;
    tls::credentials peers, clients;
    std::vector<tls::credentials> used;
    handshakes callers;
};

certificates::certificates(const options& of)
    : state_(std::make_unique<state>(of, take_passphrase())) {}
certificates::~certificates() = default;

const tls::credentials& certificates::for_clients() const { return state_->clients; }

peer_transport certificates::transport(const raftkit::tcp_options& numbers) const {
    const protection_options& of = state_->of->protection;
    const tls::mode how = of.tls_cluster == "yes"    ? tls::mode::secure
                          : of.tls_cluster == "both" ? tls::mode::both
                                                     : tls::mode::plain;
    tls::peers setup(state_->peers, of.peer_name, how);
    setup.try_again = raftkit::seconds(static_cast<raftkit::i64>(of.reload_seconds));
    return peer_transport(numbers, setup);
}

// If peers and clients share a certificate file that is invalid for peers, the file is not loaded
// for clients either. Otherwise the node would present to its clients a certificate that its peers
// reject.
std::string certificates::load() {
    std::string why;
    const protection_options& of = state_->of->protection;
    const bool named = of.tls_cluster != "no" && of.cluster_secret_file.empty();
    if (named && !tls::is_name_pattern(of.peer_name)) {
        return "--tls-expected-peer-name: give a DNS name that contains {id}, such as "
               "node-{id}.orders, " +
               not_this(of.peer_name);
    }
    for (tls::credentials& each : state_->used) {
        if (!why.empty() && why.find(of.cert_file) != why.npos) break;
        const std::string next = each.load();
        if (next.empty() || !why.empty()) continue;
        why = next;
        const auto stays = each.in_force();
        if (stays != nullptr && stays->leaf() != nullptr) {
            why = "keeping the old certificate, which expires at " +
                  tls::time_text(stays->endings().front().not_after) + ": " + why;
        } else if (stays != nullptr) {
            why = "keeping the old secrets: " + why;
        }
    }
    return why;
}

raftkit::u64 certificates::generation() const {
    return state_->peers.generation() + state_->clients.generation();
}

std::vector<certificates::concern> certificates::concerns() const {
    std::vector<concern> all;
    const raftkit::i64 now = tls::seconds_now();
    for (const tls::credentials& each : state_->used) {
        const auto used = each.in_force();
        for (const std::string& text : each.warnings(now)) {
            bool pressing = text.starts_with("others will refuse");
            for (const tls::ending& one : used->endings())
                pressing |=
                    one.not_after - now < 7 * day && text.starts_with("certificate " + one.file);
            if (std::ranges::find(all, text, &concern::text) == all.end())
                all.push_back({text, pressing});
        }
    }
    const auto shown = state_->clients.in_force();
    const std::string host =
        shown != nullptr ? host_in(tls_address_of(*state_->of, state_->of->id)) : "";
    if (!host.empty() && host != "0.0.0.0" && host != "::" && !tls::covers(shown->leaf(), host)) {
        const bool numeric =
            host.find_first_not_of("0123456789.") == host.npos || host.find(':') != host.npos;
        all.push_back({"clients are redirected to " + host +
                       ", which is not a name in the certificate " + shown->source().cert_file +
                       ", so they will reject the certificate (add " + (numeric ? "IP:" : "DNS:") +
                       host + ")"});
    }
    return all;
}

certificate_facts certificates::facts(const peer_transport& wire) const {
    certificate_facts made;
    wire.each_stream([&](raftkit::node_id id, const tls::stream& each) {
        auto known = std::ranges::find(made.peers, id, &certificate_facts::peer::id);
        if (known == made.peers.end()) known = made.peers.insert(known, {id});
        known->secured &= each.secured();
        known->not_after = std::max(known->not_after, each.peer_not_after());
    });
    std::ranges::sort(made.peers, {}, &certificate_facts::peer::id);
    for (const tls::credentials& each : state_->used) {
        for (const tls::ending& one : each.in_force()->endings()) {
            const auto same = [&](const auto& file) { return file.first == one.file; };
            const auto known = std::ranges::find_if(made.files, same);
            if (known == made.files.end()) {
                made.files.emplace_back(one.file, one.not_after);
            } else {  // the file's chains for peers and for clients can expire at different times
                known->second = std::min(known->second, one.not_after);
            }
        }
    }
    for (std::size_t at = 1; !state_->used.empty() && at < std::size(tls::fault_names); ++at) {
        const auto why = static_cast<tls::fault>(at);
        made.refused.emplace_back(tls::fault_names[at],
                                  state_->peers.refused(why) + state_->clients.refused(why));
    }
    return made;
}

bool certificates::open(const loop_calls& loop, strangers& among, const char* when_plain,
                        const std::function<void(channel)>& welcome) {
    return state_->of->protection.tls_port == 0 ||
           state_->callers.open(loop, among, when_plain, welcome);
}
void certificates::shake_hands(raftkit::tcp_socket with) { state_->callers.begin(std::move(with)); }
void certificates::turn_end() { state_->callers.turn_end(); }

}  // namespace serving
