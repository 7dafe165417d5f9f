#pragma once
// Selects the protocol versions, cipher suites and key-exchange groups of an OpenSSL context. A new
// context starts with the system's policy (`system_default` in openssl.cnf). The functions in this
// file only narrow that policy, and never enable anything that it excludes.

#include <openssl/err.h>
#include <openssl/ssl.h>

#include <algorithm>
#include <initializer_list>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include <raftkit/adapters/tls_files.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace tls::inner {

// Key-exchange groups, as their ids in the TLS Supported Groups registry and as a list for OpenSSL.
struct group_list {
    std::vector<u16> ids;
    std::string text;
};

// Returns the groups that the client offers. Only valid in a ClientHello callback.
inline std::vector<u16> offered_groups(SSL* server) {
    const unsigned char* list = nullptr;
    std::size_t bytes = 0;
    std::vector<u16> ids;
    if (SSL_client_hello_get0_ext(server, TLSEXT_TYPE_supported_groups, &list, &bytes) != 1)
        return ids;
    // RFC 8446 §4.2.7: a u16 length is followed by u16 ids.
    for (std::size_t at = 2; at + 1 < bytes; at += 2)
        ids.push_back(static_cast<u16>(list[at] << 8 | list[at + 1]));
    return ids;
}

// Returns the groups that `context` permits. OpenSSL has no getter for them, so this function reads
// them from a ClientHello that never leaves memory.
inline std::vector<u16> permitted_groups(SSL_CTX* context) {
    std::vector<u16> ids;
    const held<SSL, SSL_free> client(SSL_new(context)), server(SSL_new(context));
    BIO *client_end = nullptr, *server_end = nullptr;
    if (!client || !server || BIO_new_bio_pair(&client_end, 0, &server_end, 0) != 1) return ids;
    SSL_set_bio(client.get(), client_end, client_end);
    SSL_set_bio(server.get(), server_end, server_end);
    const auto record_groups = [](SSL* ssl, int*, void* into) {
        *static_cast<std::vector<u16>*>(into) = offered_groups(ssl);
        return SSL_CLIENT_HELLO_RETRY;
    };
    SSL_CTX_set_client_hello_cb(context, record_groups, &ids);
    SSL_connect(client.get());
    SSL_accept(server.get());
    SSL_CTX_set_client_hello_cb(context, nullptr, nullptr);
    ERR_clear_error();
    return ids;
}

inline constexpr u16 group_p256 = 23, group_p384 = 24, group_x25519 = 29;
inline constexpr u16 group_p256_mlkem768 = 0x11eb, group_x25519_mlkem768 = 0x11ec;

inline bool is_hybrid_group(u16 id) noexcept {
    return id == group_p256_mlkem768 || id == group_x25519_mlkem768;
}
inline bool is_finite_field_group(u16 id) noexcept { return id >> 8 == 1; }

// Names the groups `ids` for OpenSSL. From OpenSSL 3.5 on, the list also selects the key shares of
// a client ('*') and forms tiers of preference ('/'). The post-quantum hybrids are the first tier.
// A client sends one key share per tier, so that an older server needs no extra round trip.
inline group_list make_group_list(SSL_CTX* context, std::vector<u16> ids) {
    group_list list{std::move(ids), {}};
    const held<SSL, SSL_free> ssl(SSL_new(context));
    const bool has_tiers = OpenSSL_version_num() >= 0x3050'0000;
    bool follows_hybrid = false;
    for (const u16 id : list.ids) {
        const char* name = ssl ? SSL_group_to_name(ssl.get(), TLSEXT_nid_unknown | id) : nullptr;
        if (name == nullptr) continue;
        if (list.text.empty()) {
            list.text = has_tiers ? "*" : "";
        } else {
            list.text += has_tiers && follows_hybrid && !is_hybrid_group(id) ? "/*" : ":";
        }
        list.text += name;
        follows_hybrid = is_hybrid_group(id);
    }
    return list;
}

// Restricts the groups of `context`, and stores the fast ones among them in `fast`. Returns false
// if no group remains. Finite-field groups are always excluded, because an unauthenticated client
// that selects ffdhe8192 could block the event loop for 0.1 s.
inline bool restrict_groups(SSL_CTX* context, bool for_clients, group_list& fast) {
    std::vector<u16> permitted = permitted_groups(context);
    std::erase_if(permitted, is_finite_field_group);
    const auto is_permitted = [&](u16 id) {
        return std::find(permitted.begin(), permitted.end(), id) != permitted.end();
    };
    std::vector<u16> ids{group_x25519_mlkem768, group_p256_mlkem768, group_x25519, group_p256};
    std::erase_if(ids, [&](u16 id) { return !is_permitted(id); });
    fast = make_group_list(context, ids);
    if (ids.empty()) {
        ids = permitted;
    } else if (for_clients && is_permitted(group_p384)) {
        ids.push_back(group_p384);
    }
    const std::string text = make_group_list(context, std::move(ids)).text;
    return !text.empty() && SSL_CTX_set1_groups_list(context, text.c_str()) == 1;
}

// Returns those of the cipher suites `wanted` that `context` permits, separated by colons.
inline std::string permitted_suites(const SSL_CTX* context,
                                    std::span<const std::string_view> wanted) {
    const STACK_OF(SSL_CIPHER)* const permitted = SSL_CTX_get_ciphers(context);
    std::string list;
    for (const std::string_view name : wanted) {
        for (int at = 0; at < sk_SSL_CIPHER_num(permitted); ++at) {
            if (name == SSL_CIPHER_get_name(sk_SSL_CIPHER_value(permitted, at)))
                list.append(list.empty() ? "" : ":").append(name);
        }
    }
    return list;
}

// Restricts the protocol versions and cipher suites of `context`. Returns false if no version with
// a usable suite remains.
inline bool restrict_versions_and_suites(SSL_CTX* context, const files& from) {
    // AES-128 is the fastest cipher. Shared secrets work only with the first two suites, which use
    // SHA-256.
    static constexpr std::string_view suites_1_3[] = {
        "TLS_AES_128_GCM_SHA256", "TLS_CHACHA20_POLY1305_SHA256", "TLS_AES_256_GCM_SHA384"};
    static constexpr std::string_view client_suites_1_3[] = {suites_1_3[0], suites_1_3[2],
                                                             suites_1_3[1]};
    static constexpr std::string_view suites_1_2[] = {
        "ECDHE-ECDSA-AES256-GCM-SHA384", "ECDHE-RSA-AES256-GCM-SHA384",
        "ECDHE-ECDSA-AES128-GCM-SHA256", "ECDHE-RSA-AES128-GCM-SHA256",
        "ECDHE-ECDSA-CHACHA20-POLY1305", "ECDHE-RSA-CHACHA20-POLY1305"};
    const std::string list_1_2 = permitted_suites(context, suites_1_2);
    const std::string list_1_3 = permitted_suites(
        context,
        {from.for_clients ? client_suites_1_3 : suites_1_3, from.secret_file.empty() ? 3u : 2u});
    const auto is_permitted = [&](long version, u64 disabling_option) {
        const long newest = SSL_CTX_get_max_proto_version(context);  // 0 means no limit
        return SSL_CTX_get_min_proto_version(context) <= version &&
               (newest == 0 || newest >= version) &&
               (SSL_CTX_get_options(context) & disabling_option) == 0;
    };
    const bool has_1_2 =
        from.for_clients && !list_1_2.empty() && is_permitted(TLS1_2_VERSION, SSL_OP_NO_TLSv1_2);
    const bool has_1_3 = !list_1_3.empty() && is_permitted(TLS1_3_VERSION, SSL_OP_NO_TLSv1_3);
    return (has_1_2 || has_1_3) &&
           SSL_CTX_set_min_proto_version(context, has_1_2 ? TLS1_2_VERSION : TLS1_3_VERSION) == 1 &&
           SSL_CTX_set_max_proto_version(context, has_1_3 ? TLS1_3_VERSION : TLS1_2_VERSION) == 1 &&
           (!has_1_2 || SSL_CTX_set_cipher_list(context, list_1_2.c_str()) == 1) &&
           (!has_1_3 || SSL_CTX_set_ciphersuites(context, list_1_3.c_str()) == 1);
}

// Narrows the system's policy in `context` to the algorithms that raftkit uses, and stores the fast
// groups in `fast`. Returns an error message, or an empty string on success.
inline std::string restrict_algorithms(SSL_CTX* context, const files& from, group_list& fast) {
    SSL_CTX_set_security_level(context, std::max(SSL_CTX_get_security_level(context), 2));
    std::string missing;
    if (!restrict_versions_and_suites(context, from)) {
        missing = from.for_clients ? "TLS 1.2 or 1.3 with AES-GCM or ChaCha20"
                  : from.secret_file.empty()
                      ? "TLS 1.3 with AES-GCM or ChaCha20"
                      : "TLS 1.3 with AES-128-GCM or ChaCha20, which shared secrets need";
    } else if (!restrict_groups(context, from.for_clients, fast)) {
        missing = "any elliptic-curve or post-quantum key exchange";
    }
    ERR_clear_error();
    if (missing.empty()) return {};
    return "this host's OpenSSL configuration does not permit " + missing +
           ". Change openssl.cnf, or set OPENSSL_CONF to a different file for this process";
}

}  // namespace tls::inner

RAFTKIT_NAMESPACE_END
