#pragma once
// Certificates or a shared secret that can be exchanged while they are used. Copies are the same
// credentials, and every member may be called from any thread.
//
//   files ─▶ load() ─▶ context ─▶ judged ─┬─ good: in force; transports judge their peers again
//                                         └─ bad: why, and the one before stays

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

inline i64 seconds_now() noexcept { return static_cast<i64>(unix_ms() / 1000); }

class credentials {
public:
    credentials() : credentials(files{}) {}
    explicit credentials(files from) : all_(std::make_shared<shared>()) {
        all_->from = std::move(from);
    }

    // Blocks. Reads the files, for the first time or again: why they are not taken, or nothing.
    // What only others would refuse is taken at first, for its renewal may be on its way:
    // warnings() has it. It never takes the place of what is good.
    [[nodiscard]] std::string load(i64 now = seconds_now());
    // A sentence for each thing that needs a person: a fault, an end within 30 days, a slow key.
    std::vector<std::string> warnings(i64 now = seconds_now()) const;

    // Null before the first load() that succeeds.
    std::shared_ptr<const context> in_force() const {
        const std::lock_guard<std::mutex> guard(all_->using_it);
        return all_->now;
    }
    u64 generation() const noexcept { return all_->generation.load(std::memory_order_acquire); }
    u64 refused(fault why) const noexcept { return all_->refused[static_cast<u8>(why)]; }

    // For what uses them.
    void count(fault why) const noexcept { ++all_->refused[static_cast<u8>(why)]; }
    void set_own_name(std::string name) const {
        const std::lock_guard<std::mutex> guard(all_->using_it);
        all_->own_name = std::move(name);
    }

private:
    struct shared {
        files from;
        std::mutex loading;
        inner::texts read, taken;
        std::mutex using_it;  // never held while a file is read
        std::shared_ptr<const context> now;
        std::string own_name;
        std::atomic<u64> generation{0};
        std::array<std::atomic<u64>, std::size(fault_names)> refused{};
    };

    std::string missing() const;
    std::string read_files() const;
    std::string own_name() const {
        const std::lock_guard<std::mutex> guard(all_->using_it);
        return all_->own_name;
    }

    std::shared_ptr<shared> all_;
};

inline std::string credentials::missing() const {
    const files& from = all_->from;
    const option_names& names = from.names;
    if (!from.secret_file.empty()) {
        const bool alone = from.cert_file.empty() && from.key_file.empty() && !from.for_clients;
        return alone ? ""
                     : std::string(names.secret_file) +
                           " is only for connections between nodes that have no certificates. " +
                           "Remove either that option or " + names.cert_file;
    }
    const bool judges = !from.for_clients || from.auth_clients != client_certificates::no;
    if (from.cert_file.empty())
        return std::string(names.cert_file) + " is missing. Set it to this node's certificate";
    if (from.key_file.empty())
        return std::string(names.key_file) + " is missing. Set it to the private key of " +
               from.cert_file;
    if (from.ca_file.empty() && judges) {
        return std::string(names.ca_file) +
               " is missing. Set it to the CA that signs the certificates of " +
               (from.for_clients ? "clients, or turn off client certificates" : "the members");
    }
    return {};
}

inline std::string credentials::read_files() const {
    const files& from = all_->from;
    std::string why = missing();
    const auto read = [&](detail::kept_file& into, const char* option, const std::string& path,
                          detail::readers who) {
        if (!why.empty() || path.empty()) return;
        why = into.read(path, who, inner::file_bytes_max);
        if (!why.empty()) why = option + (": " + why);
    };
    inner::texts& into = all_->read;
    read(into.certificate, from.names.cert_file, from.cert_file, detail::readers::anybody);
    read(into.key, from.names.key_file, from.key_file, detail::readers::owner);
    read(into.ca, from.names.ca_file, from.ca_file, detail::readers::anybody);
    read(into.secrets, from.names.secret_file, from.secret_file, detail::readers::owner);
    return why;
}

inline std::string credentials::load(i64 now) {
    const std::lock_guard<std::mutex> one_at_a_time(all_->loading);
    if (std::string why = read_files(); !why.empty()) return why;
    const std::shared_ptr<const context> before = in_force();
    if (before != nullptr && all_->read == all_->taken) return {};
    const auto next = std::make_shared<context>();
    if (std::string why = next->make(all_->from, all_->read); !why.empty()) return why;
    if (before != nullptr && !before->own_fault(own_name(), now)) {
        if (const verdict wrong = next->own_fault(own_name(), now)) return wrong.text;
    }
    all_->taken = all_->read;
    const std::lock_guard<std::mutex> guard(all_->using_it);
    all_->now = next;
    all_->generation.fetch_add(1, std::memory_order_release);
    return {};
}

inline std::vector<std::string> credentials::warnings(i64 now) const {
    const std::shared_ptr<const context> used = in_force();
    std::vector<std::string> all;
    if (used == nullptr || used->leaf() == nullptr) return all;
    const verdict wrong = used->own_fault(own_name(), now);
    if (wrong) all.push_back("others will refuse this node: " + wrong.text);
    for (const ending& each : used->endings()) {
        const i64 left = each.not_after - now, days = left / 86'400;
        if (days >= 30 || (left < 0 && wrong)) continue;
        const std::string remedy = each.intermediate.empty()
                                       ? ". Renew it; no restart is needed"
                                       : ", because of its intermediate CA " + each.intermediate +
                                             ". Replace that CA in the file; no restart is needed";
        if (left < 0) {
            all.push_back("certificate " + each.file + " expired at " + time_text(each.not_after) +
                          remedy);
            continue;
        }
        const std::string when =
            days > 1 ? std::to_string(days) + " days" : std::to_string(left / 3600) + " hours";
        all.push_back("certificate " + each.file + " expires in " + when + " (validity ends " +
                      time_text(each.not_after) + ")" + remedy);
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
