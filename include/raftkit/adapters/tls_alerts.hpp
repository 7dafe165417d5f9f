#pragma once
// Why OpenSSL ended a connection, in words for the operator of this side.

#include <string>

#include <raftkit/adapters/tls_context.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace tls::inner {

// An alert has a number and no more (RFC 8446 §6.2); the sender's log has the rest.
inline std::string alert_text(int alert, const files& own) {
    const std::string said = SSL_alert_desc_string_long(alert);
    if (!own.secret_file.empty()) {
        return "it does not have the first secret of " + own.secret_file +
               ": add that line to its file before any node dials with it";
    }
    switch (alert) {
        case SSL_AD_UNKNOWN_CA:
            return "unknown CA: its CA file lacks the issuer of " + own.cert_file +
                   ". Add that CA there, or renew the certificate";
        case SSL_AD_CERTIFICATE_EXPIRED:
            return own.cert_file + " or its CA has ended by its clock: renew it";
        case SSL_AD_BAD_CERTIFICATE:
            return own.cert_file +
                   " is not for the name that it expects, or has not begun by its "
                   "clock: its log says which";
        case SSL_AD_UNSUPPORTED_CERTIFICATE:
            return own.cert_file +
                   " lacks a usage (extendedKeyUsage): have one issued with "
                   "serverAuth and clientAuth";
        case SSL_AD_HANDSHAKE_FAILURE:
            return "it has no cipher in common with this side, or a shared secret and no "
                   "certificate: its log says which";
        default: return "it ends TLS with the alert \"" + said + "\": its log says why";
    }
}

// Of the calling thread's last failure, which is forgotten then.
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
                    "it shows no certificate: give it one that a CA in " + own.ca_file + " signed"};
        } else if (!own.secret_file.empty() &&
                   (reason == SSL_R_BINDER_DOES_NOT_VERIFY || reason == SSL_R_NO_SHARED_CIPHER ||
                    reason == SSL_R_NO_SHARED_SIGNATURE_ALGORITHMS ||
                    reason == SSL_R_NO_SUITABLE_SIGNATURE_ALGORITHM)) {
            made = {fault::other_secret, "it dials with no secret of " + own.secret_file +
                                             ": give all members the same lines"};
        } else {
            made = {fault::protocol,
                    std::string("its TLS does not fit (") +
                        (words != nullptr ? words : "no reason") + "): this side speaks " +
                        (own.for_clients ? "1.2 and 1.3" : "1.3") +
                        ", with AES-GCM or ChaCha20. Or the network changes bytes"};
        }
    }
    return made;
}

}  // namespace tls::inner

RAFTKIT_NAMESPACE_END
