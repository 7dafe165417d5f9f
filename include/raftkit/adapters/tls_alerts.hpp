#pragma once
// Translates the OpenSSL errors that close a connection into messages for this node's operator.

#include <string>

#include <raftkit/adapters/tls_context.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace tls::inner {

// Explains an alert that the peer sent. An alert carries only a number (RFC 8446 §6.2), so the
// details are in the peer's log.
inline std::string alert_text(int alert, const files& own) {
    const std::string said = SSL_alert_desc_string_long(alert);
    if (!own.secret_file.empty()) {
        return "it does not have the first secret in " + own.secret_file +
               ". Add that line to every node's file before any node uses it as its first secret";
    }
    switch (alert) {
        case SSL_AD_UNKNOWN_CA:
            return "unknown CA: its CA file does not contain the issuer of " + own.cert_file +
                   ". Add the issuer to that CA file, or have the certificate reissued";
        case SSL_AD_CERTIFICATE_EXPIRED:
            return own.cert_file +
                   " or its CA has expired according to the peer's clock. Renew the certificate";
        case SSL_AD_BAD_CERTIFICATE:
            return own.cert_file +
                   " does not have the name that the peer expects, or is not valid yet according "
                   "to the peer's clock. The peer's log output has the details";
        case SSL_AD_UNSUPPORTED_CERTIFICATE:
            return own.cert_file +
                   " lacks a required extendedKeyUsage. Use a certificate with both serverAuth and "
                   "clientAuth";
        case SSL_AD_HANDSHAKE_FAILURE:
            return "it has no cipher in common with this node, or it uses a shared secret instead "
                   "of a certificate. The peer's log output has the details";
        default:
            return "it closed the connection with the TLS alert \"" + said +
                   "\". The peer's log output has the details";
    }
}

// Explains the first SSL error in the calling thread's OpenSSL error queue, and empties the queue.
inline verdict verdict_of_errors(const files& own) {
    verdict made;
    for (unsigned long each = ERR_get_error(); each != 0; each = ERR_get_error()) {
        if (made || ERR_GET_LIB(each) != ERR_LIB_SSL) continue;
        const int reason = ERR_GET_REASON(each);
        const char* words = ERR_reason_error_string(each);
        if (reason >= SSL_AD_REASON_OFFSET && reason < SSL_AD_REASON_OFFSET + 256) {
            made = {fault::by_peer, alert_text(reason - SSL_AD_REASON_OFFSET, own)};
        } else if (reason == SSL_R_PEER_DID_NOT_RETURN_A_CERTIFICATE) {
            made = {fault::no_certificate,
                    "it presented no certificate. Give it one that is signed by a CA in " +
                        own.ca_file};
        } else if (!own.secret_file.empty() &&
                   (reason == SSL_R_BINDER_DOES_NOT_VERIFY || reason == SSL_R_NO_SHARED_CIPHER ||
                    reason == SSL_R_NO_SHARED_SIGNATURE_ALGORITHMS ||
                    reason == SSL_R_NO_SUITABLE_SIGNATURE_ALGORITHM)) {
            made = {fault::other_secret, "its shared secret is not in " + own.secret_file +
                                             ". Give all members the same secrets"};
        } else {
            made = {fault::protocol,
                    std::string("TLS protocol error (") +
                        (words != nullptr ? words : "no reason given") +
                        "). This node supports TLS " + (own.for_clients ? "1.2 and 1.3" : "1.3") +
                        " with AES-GCM or ChaCha20, unless openssl.cnf excludes them. If the peer "
                        "does too, the network may be corrupting data"};
        }
    }
    return made;
}

}  // namespace tls::inner

RAFTKIT_NAMESPACE_END
