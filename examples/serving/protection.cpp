#include "protection.hpp"

#include <algorithm>

#include <raftkit/io/clock.hpp>
#include <raftkit/server_tools.hpp>

#include "signals.hpp"

namespace serving {

namespace {

using raftkit::instant, raftkit::monotonic_now;

std::string label(const char* name, std::string_view value) {
    std::string made = std::string(",") + name + "=\"";
    for (const char each : value) {
        if (each == '"' || each == '\\') made += '\\';
        made += each;
    }
    return made + '"';
}

std::string time_text(raftkit::i64 seconds) {
    return std::string(raftkit::server_tools::utc_text(seconds * 1000).data(), 19) + "Z";
}

}  // namespace

protection::~protection() { hangup_wakes = nullptr; }

protection::findings protection::read_files() {
    findings found{tls.load(), nullptr};
    const std::string& path = options_->protection.users_file;
    if (path.empty()) return found;
    std::string why =
        users_file_.read(path, raftkit::server_tools::readers::anybody, users::file_bytes_max);
    const bool first = users_taken_.empty();
    if (why.empty() && (first || users_file_.text() != users_taken_)) {
        const auto people = std::make_shared<users>();
        why = people->read(users_file_.text().reveal());
        if (why.empty()) {
            found.people = people;
            users_taken_ = users_file_.text();
        } else {
            why = path + ": " + why;
        }
    }
    if (why.empty()) return found;
    found.why += std::string(found.why.empty() ? "" : "; ") +
                 (first ? "" : "keeping the old users: ") + "--users-file: " + why;
    return found;
}

std::string protection::load() {
    const findings found = read_files();
    if (found.people != nullptr) door.passwords.use(found.people);
    generation_ = tls.generation();
    return found.why;
}

bool protection::open(const loop_calls& loop, std::function<void()> users_changed) {
    loop_ = &loop;
    users_changed_ = std::move(users_changed);
    const protection_options& of = options_->protection;
    if (of.users_file.empty() && of.tls_port == 0 && of.tls_cluster == "no") return true;
    if (!timer_.open() || !hangups_.open()) return false;
    alarm_.fd = timer_.fd();
    alarm_.call = [this](raftkit::u32) { tick(); };
    hung_up_.fd = hangups_.fd();
    hung_up_.call = [this](raftkit::u32) {
        hangups_.drain();
        failure_said_ = {};
        reload([this](const std::string& why) {
            if (why.empty()) loop_->tell("reloaded by=SIGHUP");
        });
    };
    hangup_wakes = &hangups_;
    reload_at_ = monotonic_now() + raftkit::seconds(static_cast<raftkit::i64>(of.reload_seconds));
    timer_.arm(monotonic_now());
    return reading_.open(loop) && door.passwords.open(loop) &&
           loop.watch(alarm_, raftkit::poll_in) && loop.watch(hung_up_, raftkit::poll_in);
}

void protection::log_startup_warnings() {
    const protection_options& of = options_->protection;
    const open_ports open = open_ports_of(*options_);
    for (const std::string& each : {open.peers, open.both, open.clients, open.passwords}) {
        if (!each.empty()) loop_->warn(each);
    }
    if (of.tls_port == 0 && of.tls_cluster == "no" && of.names_tls_files())
        loop_->warn("TLS files are configured but not used: set --tls-cluster or --tls-port");
    if (of.tls_cluster != "no" && of.cluster_secret_file.empty() &&
        of.peer_name.find("{id}") == std::string::npos) {
        loop_->warn("--tls-expected-peer-name " + of.peer_name +
                    " does not contain {id}, so any member's certificate can be used to "
                    "impersonate any other member");
    }
    log_certificate_warnings(true);
}

// Logs all certificate warnings once a day, and the urgent ones every hour. If `all` is true, logs
// all of them now.
void protection::log_certificate_warnings(bool all) {
    const instant now = monotonic_now();
    concerns_ = tls.concerns();
    all = all || now - all_said_ >= raftkit::minutes(24 * 60);
    const bool pressing = all || now - pressing_said_ >= raftkit::minutes(60);
    if (all) all_said_ = now;
    if (pressing) pressing_said_ = now;
    for (const certificates::concern& each : concerns_) {
        if (all || (pressing && each.pressing)) loop_->warn(each.text);
    }
}

// Runs every 250 ms, and starts a reload when one is due. The tick also wakes an idle event loop,
// so that unauthenticated connections time out promptly.
void protection::tick() {
    timer_.drain();
    const instant now = monotonic_now();
    timer_.arm(now + raftkit::milliseconds(250));
    if (now >= reload_at_) reload(nullptr);
}

void protection::reload(reloaded then) {
    if (alarm_.fd < 0)
        return then("there is nothing to reload: this node uses neither --users-file nor TLS");
    if (then != nullptr) next_.push_back(std::move(then));
    reload_at_ = monotonic_now() +
                 raftkit::seconds(static_cast<raftkit::i64>(options_->protection.reload_seconds));
    asked_ = reading_.busy();
    if (asked_) return;
    waiting_ = std::exchange(next_, {});
    const auto found = std::make_shared<findings>();
    reading_.run([this, found] { *found = read_files(); }, [this, found] { take(*found); });
}

void protection::take(const findings& found) {
    const instant now = monotonic_now();
    const bool again = found.why == failed_ && failure_said_ != instant{} &&
                       now - failure_said_ < raftkit::minutes(60);
    if (!found.why.empty() && !again) {
        loop_->warn("reload refused, " + found.why);
        failure_said_ = now;
    }
    failed_ = found.why;
    if (found.people != nullptr) {
        door.passwords.use(found.people);
        loop_->tell("users reloaded: count=" + std::to_string(found.people->size()));
        users_changed_();
    }
    const raftkit::u64 generation = tls.generation();
    const bool renewed = std::exchange(generation_, generation) != generation;
    if (renewed) loop_->tell("TLS files reloaded: the new files are in use");
    log_certificate_warnings(renewed);
    const std::vector<reloaded> told = std::exchange(waiting_, {});
    if (asked_) reload(nullptr);
    for (const reloaded& each : told) each(found.why);
}

std::string protection::metrics(const std::string& labels, const peer_transport& wire) const {
    std::string text;
    const char* name = "";
    const auto begin = [&](const char* next, const char* type, const char* help) {
        name = next;
        text += std::string("# HELP raftkit_") + name + " " + help + "\n# TYPE raftkit_" + name +
                " " + type + "\n";
    };
    const auto add = [&](auto value, const std::string& more = "") {
        text += std::string("raftkit_") + name + "{" + labels + more + "} " +
                std::to_string(value) + "\n";
    };
    const open_ports open = open_ports_of(*options_);
    const certificate_facts seen = tls.facts(wire);
    begin("port_open_to_all", "gauge",
          "1 if a port of this node lets unauthenticated connections change the data.");
    add(open.peers.empty() && open.clients.empty() ? 0 : 1);
    begin("tls_cluster_both", "gauge", "1 while the peer port accepts both TLS and plain TCP.");
    add(options_->protection.tls_cluster == "both" ? 1 : 0);
    begin("tls_reload_failed", "gauge",
          "1 if the last reload of the certificates or the users file failed.");
    add(failed_.empty() ? 0 : 1);
    if (!seen.peers.empty())
        begin("peer_secured", "gauge", "1 if all connections with this peer use TLS.");
    for (const auto& each : seen.peers)
        add(each.secured ? 1 : 0, label("peer", std::to_string(each.id.value)));
    if (!seen.files.empty()) {
        begin("certificate_not_after_seconds", "gauge",
              "Expiry of a certificate file, or of the certificate that a peer presented, as Unix "
              "time.");
    }
    for (const auto& [file, not_after] : seen.files) add(not_after, label("file", file));
    for (const auto& each : seen.peers) {
        if (each.not_after != 0) add(each.not_after, label("peer", std::to_string(each.id.value)));
    }
    if (!seen.refused.empty())
        begin("tls_refused_total", "counter",
              "Connections closed because of a TLS failure, by cause.");
    for (const auto& [why, count] : seen.refused) add(count, label("why", why));
    begin("strangers_ended_total", "counter",
          "Clients that were disconnected before they had logged in.");
    add(door.waiting.ended);
    if (const users* known = door.passwords.known()) {
        begin("users_digest", "gauge",
              "Checksum of the users file's entries; equal on nodes that have the same users.");
        add(known->digest());
        begin("logins_refused_total", "counter", "Logins with a wrong name or password.");
        add(door.passwords.refused);
    }
    return text;
}

std::vector<std::pair<std::string, std::string>> protection::facts(
    const peer_transport& wire) const {
    const protection_options& of = options_->protection;
    const certificate_facts seen = tls.facts(wire);
    const users* const known = door.passwords.known();
    const open_ports open = open_ports_of(*options_);
    std::vector<std::pair<std::string, std::string>> all{
        {"tls_cluster", of.tls_cluster},
        {"tls_port", std::to_string(of.tls_port)},
        {"users", std::to_string(known != nullptr ? known->size() : 0)},
        {"users_digest", std::to_string(known != nullptr ? known->digest() : 0)},
        {"port_open_to_all", open.peers.empty() && open.clients.empty() ? "0" : "1"},
        {"reload", failed_.empty() ? "ok" : "refused, " + failed_}};
    for (std::size_t at = 0; at < seen.files.size(); ++at) {
        all.emplace_back(
            "certificate" + std::to_string(at),
            "ends=" + time_text(seen.files[at].second) + ",file=" + seen.files[at].first);
    }
    for (const auto& each : seen.peers) {
        all.emplace_back("peer" + std::to_string(each.id.value),
                         std::string(each.secured ? "secured=1" : "secured=0") +
                             (each.not_after != 0 ? ",ends=" + time_text(each.not_after) : ""));
    }
    return all;
}

void protection::describe(const peer_transport& wire, overview& into) const {
    const protection_options& of = options_->protection;
    const certificate_facts seen = tls.facts(wire);
    overview::protected_by& made = into.protection;
    const auto secured = std::ranges::count(seen.peers, true, &certificate_facts::peer::secured);
    made.peers = of.tls_cluster == "no"           ? "plain TCP"
                 : of.cluster_secret_file.empty() ? "TLS with certificates"
                                                  : "TLS with a shared secret";
    if (of.tls_cluster == "both") {
        made.peers += ", or plain TCP: " + std::to_string(secured) + " of " +
                      std::to_string(seen.peers.size()) + " connected peers use TLS";
    }
    made.clients = of.tls_port == 0         ? "plain TCP"
                   : is_tls_only(*options_) ? "TLS"
                                            : "TLS or plain TCP";
    if (of.tls_port != 0 && of.auth_clients == "yes")
        made.clients += is_tls_only(*options_) ? " with client certificates"
                                               : ", with client certificates for TLS";
    const users* const known = door.passwords.known();
    made.clients += known == nullptr ? "; no login"
                                     : "; login required, users: " + std::to_string(known->size());
    for (const auto& [file, not_after] : seen.files)
        made.certificates.emplace_back(file, time_text(not_after));
    const open_ports open = open_ports_of(*options_);
    for (const std::string& each : {open.peers, open.both, open.clients}) {
        if (!each.empty()) made.open.push_back(each);
    }
    if (!failed_.empty()) made.pressing.push_back("the last reload was refused, " + failed_);
    for (const certificates::concern& each : concerns_) {
        if (each.pressing) made.pressing.push_back(each.text);
    }
}

}  // namespace serving
