#pragma once
// TLS 1.3 between nodes, as a stream for the TCP transport. It uses OpenSSL 3: link with `-lssl
// -lcrypto`. A certificate authenticates one node id of one cluster, regardless of the node's
// address. Inside TLS, messages have the same wire format as over plain TCP. See
// docs/operations/tls.md.
//
//   tls::credentials keys({.cert_file = "1.pem", .key_file = "1.key", .ca_file = "ca.pem"});
//   if (const std::string why = keys.load(); !why.empty()) std::puts(why.c_str());
//   tls::transport wire(options, {keys, "node-{id}.orders"});

#include <memory>
#include <optional>
#include <string>

#include <raftkit/adapters/tls_session.hpp>
#include <raftkit/base/detail/errors/adapters.hpp>
#include <raftkit/transport/impl/tcp_transport.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace tls {

using tcp_streams::mode;

class stream;

/// Returns `pattern` with {id} and {group} replaced by their values.
inline std::string name_of(std::string pattern, node_id id, u64 group) {
    for (const auto& [place, value] : {std::pair("{id}", id.value), std::pair("{group}", group)}) {
        for (std::size_t at = 0; (at = pattern.find(place, at)) != pattern.npos;)
            pattern.replace(at, std::strlen(place), std::to_string(value));
    }
    return pattern;
}

/// Returns whether `pattern` expands to dot-separated DNS labels. Empty labels are rejected,
/// because OpenSSL treats a name with a leading dot as matching every subdomain.
inline bool is_name_pattern(const std::string& pattern) {
    constexpr std::string_view letters =
        "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789-";
    const std::string name = name_of(pattern, {1}, 1);
    for (std::size_t at = 0; at <= name.size();) {
        const std::string_view label = std::string_view(name).substr(at, name.find('.', at) - at);
        if (label.empty() || label.size() > 63 || label.front() == '-' || label.back() == '-' ||
            label.find_first_not_of(letters) != label.npos)
            return false;
        at += label.size() + 1;
    }
    return name.size() <= 200;
}

/// The TLS settings that all connections of one transport share.
class peers {
public:
    using stream_type = stream;

    /// Selects plain TCP.
    peers() = default;
    /// `peer_name` is the DNS name that a member's certificate must have, such as
    /// "node-{id}.orders". Without {id}, any member can impersonate any other. The name is not
    /// needed with a shared secret.
    peers(credentials keys, std::string peer_name, tls::mode how = mode::secure)
        : keys_(std::move(keys)), peer_name_(std::move(peer_name)), mode_(how) {}

    /// In mode::both, which allows both TLS and plain TCP, the interval at which TLS is tried again
    /// for a peer that is connected by plain TCP.
    duration try_again = minutes(1);
    /// The number of TLS records after which a connection updates its key.
    u64 records_a_key = session::usual_records_a_key;

    // The transport calls mode(), secure_again(), validate() and changed().
    tls::mode mode() const noexcept { return mode_; }
    duration secure_again() const noexcept { return try_again; }
    result<void> validate(const identity& who) noexcept {
        if (mode_ == mode::plain) return {};
        const auto used = keys_.in_force();
        if (used == nullptr || used->source().for_clients)
            return error{errc::invalid_option, 0, detail::tls_errors.credentials};
        if (used->secrets().empty() && !is_name_pattern(peer_name_))
            return error{errc::invalid_option, 0, detail::tls_errors.peer_name};
        if (try_again <= duration{}) return detail::tls_errors.try_again.with(try_again);
        keys_.set_own_name(name_of(peer_name_, who.self, who.group));
        seen_generation_ = keys_.generation();
        return {};
    }
    /// Returns whether the credentials were replaced since the previous call or validate().
    bool changed() noexcept {
        const u64 now = keys_.generation();
        return std::exchange(seen_generation_, now) != now;
    }

private:
    friend stream;

    credentials keys_;
    std::string peer_name_;
    tls::mode mode_ = mode::plain;
    u64 seen_generation_ = 0;
};

/// One connection of tls::transport. transport/stream.hpp documents the members of a stream.
class stream {
public:
    using setup = peers;
    static constexpr bool secures = true;

    void begin(const peers& all, const identity& self, node_id dialled) {
        setup_ = &all;
        group_ = self.group;
        dialled_ = bool(dialled);
        tls_ = std::make_unique<session>(all.keys_, dialled_, dialled ? name_for(dialled) : "");
        tls_->records_a_key = all.records_a_key;
    }
    result<void> secure(const tcp_socket& over) noexcept {
        const result<void> done = tls_->secure(over);
        const std::string_view first = done ? "" : tls_->not_tls();
        // In a plain TCP connection, this byte is the message kind, which is 1 for the initial
        // hello. A TLS ClientHello has the first byte of its version here.
        constexpr std::size_t kind_at = 9;
        if (first.size() < session::first_bytes || first[kind_at] != char{1}) return done;
        if (setup_->mode() == mode::both) {
            plaintext_prefix_ = first;
            tls_ = nullptr;
            return {};
        }
        tls_->fail({fault::plain, std::string("it uses plain TCP, but ") +
                                      setup_->keys_.in_force()->source().names.only_tls +
                                      " requires TLS. If it is a member, enable TLS on it"});
        return done;
    }

    result<u64> write(const tcp_socket& to, std::span<const byte_span> pieces) noexcept {
        return tls_ != nullptr ? tls_->write(to, pieces) : send_some(to, pieces);
    }
    bool unsent() const noexcept { return tls_ != nullptr && tls_->unsent(); }
    result<u64> read(const tcp_socket& from, mutable_byte_span into) noexcept {
        if (tls_ != nullptr) return tls_->read(from, into);
        if (plaintext_prefix_.empty()) return receive_some(from, into);
        const std::size_t given =
            plaintext_prefix_.copy(reinterpret_cast<char*>(into.data()), into.size());
        plaintext_prefix_.erase(0, given);
        return u64{given};
    }
    bool unread() const noexcept {
        return tls_ != nullptr ? tls_->unread() : !plaintext_prefix_.empty();
    }

    bool secured() const noexcept { return tls_ != nullptr; }
    bool speaks_for(node_id id) { return tls_ == nullptr || tls_->has_name(name_for(id)); }
    bool still_trusted() { return tls_ == nullptr || tls_->still_trusted(); }
    std::optional<tcp_streams::failure> failure() const;
    /// Returns the expiry of the certificate that the peer presented in the handshake, in seconds
    /// since 1970, or 0 if it presented none.
    i64 peer_not_after() const noexcept { return tls_ != nullptr ? tls_->peer_not_after() : 0; }

private:
    std::string name_for(node_id id) const { return name_of(setup_->peer_name_, id, group_); }

    const peers* setup_ = nullptr;
    u64 group_ = 0;
    bool dialled_ = false;
    std::unique_ptr<session> tls_;
    std::string plaintext_prefix_;  // the bytes that were read to detect a plain TCP peer
};

inline std::optional<tcp_streams::failure> stream::failure() const {
    if (tls_ == nullptr || !tls_->failure()) return std::nullopt;
    // The log suppresses repeated errors with the same `where`, so each cause has its own string.
    static constexpr const char* places[] = {"",
                                             detail::transport_errors.unproven_ca,
                                             detail::transport_errors.unproven_expired,
                                             detail::transport_errors.unproven_not_yet_valid,
                                             detail::transport_errors.unproven_name,
                                             detail::transport_errors.unproven_usage,
                                             detail::transport_errors.unproven_no_certificate,
                                             detail::transport_errors.unproven_invalid,
                                             detail::transport_errors.unproven_secret,
                                             detail::transport_errors.unproven_plaintext,
                                             detail::transport_errors.unproven_protocol,
                                             detail::transport_errors.rejected_tls_alert};
    static_assert(std::size(places) == std::size(fault_names));
    const verdict& why = tls_->failure();
    const bool falls_back = dialled_ && setup_->mode() == mode::both;
    return tcp_streams::failure{
        places[static_cast<u8>(why.cause)],
        why.cause == fault::by_peer || (dialled_ && why.cause == fault::plain),
        why.text + (falls_back ? " (falling back to plain TCP)" : "")};
}

/// The TCP transport with TLS.
using transport = tcp_streams::basic_tcp_transport<stream>;

}  // namespace tls

RAFTKIT_NAMESPACE_END
