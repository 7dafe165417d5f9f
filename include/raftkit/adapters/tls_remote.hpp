#pragma once
// Mutual TLS for the servers and clients of the remote layer. It uses OpenSSL 3: link with `-lssl
// -lcrypto`. See docs/reference/remote.md.

#include <memory>
#include <string>
#include <string_view>
#include <utility>

#include <raftkit/adapters/tls_session.hpp>
#include <raftkit/base/detail/errors/remote.hpp>
#include <raftkit/remote/tls_option.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace detail {

struct remote_tls {
    static error validate(const void* settings) {
        const auto& self = *static_cast<const remote_tls*>(settings);
        const auto loaded = self.keys.in_force();
        if (loaded == nullptr)
            return about({errc::invalid_option, 0, remote_errors.credentials}, self.load_failure);
        // A shared secret authenticates members, so it must never be given to a client.
        if (!loaded->secrets().empty() ||
            loaded->source().auth_clients != tls::client_certificates::yes)
            return {errc::invalid_option, 0, remote_errors.needs_certificates};
        return {};
    }
    static std::shared_ptr<void> create(const void* settings, const std::string* host) {
        const auto& self = *static_cast<const remote_tls*>(settings);
        if (host == nullptr) return std::make_shared<tls::session>(self.keys, false, "");
        return std::make_shared<tls::session>(self.keys, true, self.server_name,
                                              self.server_name.empty() ? *host : "");
    }

    tls::credentials keys;
    std::string server_name, load_failure;
};

inline tls::session& as_session(void* stream) { return *static_cast<tls::session*>(stream); }

inline bool peer_has_name(void* stream, const std::string& name) {
    X509* const leaf = as_session(stream).peer_certificate();
    // An empty name would match every certificate, and a leading dot every subdomain.
    if (leaf == nullptr || name.empty() || name.front() == '.') return false;
    return !tls::judge_name(leaf, {.name = name});
}

inline constexpr stream_calls remote_tls_calls{
    &remote_tls::validate,
    &remote_tls::create,
    [](void* stream, const tcp_socket& socket) { return as_session(stream).secure(socket); },
    [](void* stream, const tcp_socket& socket, std::span<const byte_span> pieces) {
        return as_session(stream).write(socket, pieces);
    },
    [](void* stream, const tcp_socket& socket, mutable_byte_span into) {
        return as_session(stream).read_whole_records(socket, into);
    },
    [](void* stream) { return as_session(stream).unsent(); },
    [](void* stream) { return as_session(stream).unread(); },
    [](void* stream) { return as_session(stream).still_trusted(); },
    &peer_has_name,
    [](void* stream) {
        X509* const leaf = as_session(stream).peer_certificate();
        return leaf != nullptr ? tls::inner::names_in(leaf) : std::string();
    },
    [](void* stream) {
        // A server that crashes during the handshake looks like one that uses plain TCP.
        const tls::verdict& why = as_session(stream).failure();
        return why.cause == tls::fault::plain ? std::string() : why.text;
    }};

}  // namespace detail

namespace remote {

/// Returns the option for TLS in which both sides present a certificate. A client requires that the
/// server's certificate has the DNS name `server_name`, or if that is empty, that it is valid for
/// the dialled host. A server ignores `server_name`.
///
/// Thread-safe. Reads the files unless `keys` is loaded, and a later `keys.load()` renews them. If
/// they are invalid, the function that receives the option fails with `invalid_option`.
inline tls_option mutual_tls(tls::credentials keys, std::string server_name = {}) {
    using raftkit::detail::remote_tls;
    std::string failure = keys.in_force() == nullptr ? keys.load() : "";
    tls_option option;
    option.calls = &raftkit::detail::remote_tls_calls;
    option.settings = std::make_shared<remote_tls>(
        remote_tls{std::move(keys), std::move(server_name), std::move(failure)});
    return option;
}
/// Calls mutual_tls() with credentials that are read once from `files`.
inline tls_option mutual_tls(tls::files files, std::string server_name = {}) {
    if (files.names.peer_name == std::string_view("peer_name"))
        files.names.peer_name = "server_name";
    return mutual_tls(tls::credentials(std::move(files)), std::move(server_name));
}

}  // namespace remote

RAFTKIT_NAMESPACE_END
