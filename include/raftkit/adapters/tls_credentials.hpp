#pragma once
// TLS certificates or shared secrets that can be replaced while they are in use.
//
//   files ─▶ load() ─▶ context ─▶ check ─┬─ valid: used; transports verify their peers again
//                                        └─ invalid: an error message; the old context stays in use

#include <array>
#include <atomic>
#include <memory>
#include <mutex>
#include <string>
#include <vector>

#include <raftkit/adapters/tls_context.hpp>
#include <raftkit/io/clock.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace tls {

/// Returns the current time in seconds since 1970.
inline i64 seconds_now() noexcept { return static_cast<i64>(unix_ms() / 1000); }

/// A handle to reloadable TLS credentials. Copies share their state. All members are thread-safe.
class credentials {
public:
    credentials() : credentials(files{}) {}
    /// Remembers the paths in `from`. The files are not read until load().
    explicit credentials(files from) : shared_(std::make_shared<shared>()) {
        shared_->from = std::move(from);
    }

    /// Reads or rereads the files, and blocks while doing so. Returns an error message, or an empty
    /// string on success.
    ///
    /// The first call accepts a certificate that only peers would reject, such as an expired one,
    /// because its renewal may be under way. warnings() reports the problem. A later call never
    /// replaces a valid certificate with one that peers would reject.
    [[nodiscard]] std::string load(i64 now = seconds_now());
    /// Returns one message for each problem that needs an operator: a certificate that peers will
    /// reject or that is overdue for renewal (ending::is_due), or a key that makes handshakes slow.
    std::vector<std::string> warnings(i64 now = seconds_now()) const;

    /// Returns the context in use, or null before the first successful load().
    std::shared_ptr<const context> in_force() const {
        const std::lock_guard<std::mutex> guard(shared_->context_mutex);
        return shared_->now;
    }
    /// Returns a counter that increases each time load() installs a new context.
    u64 generation() const noexcept { return shared_->generation.load(std::memory_order_acquire); }
    /// Returns the number of connections that have failed for the reason `why`.
    u64 refused(fault why) const noexcept { return shared_->refused[static_cast<u8>(why)]; }

    /// Counts a connection that failed for the reason `why`. tls::session calls this.
    void count(fault why) const noexcept { ++shared_->refused[static_cast<u8>(why)]; }
    /// Sets the DNS name that this node's certificate must have. The transport calls this.
    void set_own_name(std::string name) const {
        const std::lock_guard<std::mutex> guard(shared_->context_mutex);
        shared_->own_name = std::move(name);
    }

private:
    struct shared {
        files from;
        std::mutex loading;
        inner::texts read, in_use;  // the contents that were last read, and those in use
        std::mutex context_mutex;   // never held while a file is read
        std::shared_ptr<const context> now;
        std::string own_name;
        std::atomic<u64> generation{0};
        std::array<std::atomic<u64>, std::size(fault_names)> refused{};
    };

    // Returns an error message if a required file is not configured, or if options conflict.
    std::string check_required_options() const;
    std::string read_files() const;
    std::string own_name() const {
        const std::lock_guard<std::mutex> guard(shared_->context_mutex);
        return shared_->own_name;
    }

    std::shared_ptr<shared> shared_;
};

inline std::string credentials::check_required_options() const {
    const files& from = shared_->from;
    const option_names& names = from.names;
    if (!from.secret_file.empty()) {
        const bool alone = from.cert_file.empty() && from.key_file.empty() && !from.for_clients;
        return alone ? ""
                     : std::string(names.secret_file) +
                           " is only for connections between nodes that have no certificates. " +
                           "Remove either that option or " + names.cert_file;
    }
    const bool verifies_peers = !from.for_clients || from.auth_clients != client_certificates::no;
    if (from.cert_file.empty())
        return std::string(names.cert_file) + " is missing. Set it to this node's certificate";
    if (from.key_file.empty())
        return std::string(names.key_file) + " is missing. Set it to the private key of " +
               from.cert_file;
    if (from.ca_file.empty() && verifies_peers) {
        return std::string(names.ca_file) +
               " is missing. Set it to the CA that signs the certificates of " +
               (from.for_clients ? "clients, or turn off client certificates" : "the members");
    }
    return {};
}

inline std::string credentials::read_files() const {
    const files& from = shared_->from;
    std::string why = check_required_options();
    const auto read = [&](detail::kept_file& into, const char* option, const std::string& path,
                          detail::readers who) {
        if (!why.empty() || path.empty()) return;
        why = into.read(path, who, inner::file_bytes_max);
        if (!why.empty()) why = option + (": " + why);
    };
    inner::texts& into = shared_->read;
    read(into.certificate, from.names.cert_file, from.cert_file, detail::readers::anybody);
    read(into.key, from.names.key_file, from.key_file, detail::readers::owner);
    read(into.ca, from.names.ca_file, from.ca_file, detail::readers::anybody);
    read(into.secrets, from.names.secret_file, from.secret_file, detail::readers::owner);
    return why;
}

inline std::string credentials::load(i64 now) {
    const std::lock_guard<std::mutex> one_at_a_time(shared_->loading);
    const std::shared_ptr<const context> before = in_force();
    if (before != nullptr) before->rotate_ticket_keys(now);
    if (std::string why = read_files(); !why.empty()) return why;
    if (before != nullptr && shared_->read == shared_->in_use) return {};
    const auto next = std::make_shared<context>();
    if (std::string why = next->make(shared_->from, shared_->read); !why.empty()) return why;
    if (before != nullptr && !before->own_fault(own_name(), now)) {
        if (const verdict wrong = next->own_fault(own_name(), now)) return wrong.text;
    }
    shared_->in_use = shared_->read;
    const std::lock_guard<std::mutex> guard(shared_->context_mutex);
    shared_->now = next;
    shared_->generation.fetch_add(1, std::memory_order_release);
    return {};
}

inline std::vector<std::string> credentials::warnings(i64 now) const {
    const std::shared_ptr<const context> used = in_force();
    std::vector<std::string> all;
    if (used == nullptr || used->leaf() == nullptr) return all;
    const verdict wrong = used->own_fault(own_name(), now);
    if (wrong) all.push_back("others will refuse this node: " + wrong.text);
    for (const ending& each : used->chain_endings()) {
        const i64 left = each.not_after - now, days = left / 86'400;
        if (!each.is_due(now) || (left < 0 && wrong)) continue;
        const std::string remedy = each.intermediate.empty()
                                       ? ". Renew it; no restart is needed"
                                       : ", because of its intermediate CA " + each.intermediate +
                                             ". Replace that CA in the file; no restart is needed";
        if (left < 0) {
            all.push_back("certificate " + each.file + " expired at " + time_text(each.not_after) +
                          remedy);
            continue;
        }
        const std::string when = days > 1       ? std::to_string(days) + " days"
                                 : left >= 7200 ? std::to_string(left / 3600) + " hours"
                                                : std::to_string(left / 60) + " minutes";
        std::string text = "certificate " + each.file + " expires in " + when + " (validity ends " +
                           time_text(each.not_after) + ")" + remedy;
        // A self-signed certificate that is also the CA file appears twice in the chain.
        if (all.empty() || all.back() != text) all.push_back(std::move(text));
    }
    const EVP_PKEY* key = X509_get0_pubkey(used->leaf());
    if (key != nullptr && EVP_PKEY_get_bits(key) >= 4096) {
        all.push_back("the key of " + used->source().cert_file + " has " +
                      std::to_string(EVP_PKEY_get_bits(key)) +
                      " bits, so each handshake blocks this node for milliseconds. A P-256 key is "
                      "secure enough and ten times as fast");
    }
    return all;
}

}  // namespace tls

RAFTKIT_NAMESPACE_END
