#pragma once
// Parsers for PEM files and shared-secret files. Each read_ function returns an error message, or
// an empty string on success. A message describes the problem and its remedy, but never quotes the
// contents of the file.

#include <openssl/err.h>
#include <openssl/pem.h>

#include <string>
#include <vector>

#include <raftkit/adapters/tls_judge.hpp>
#include <raftkit/base/detail/typed_lines.hpp>
#include <raftkit/io/detail/secret.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace tls {

using secret = detail::secret;

/// The names by which error messages refer to the TLS options. An application can substitute the
/// names of its own command-line flags.
struct option_names {
    const char* cert_file = "cert_file";
    const char* key_file = "key_file";
    const char* ca_file = "ca_file";
    const char* secret_file = "secret_file";
    const char* passphrase = "passphrase";
    const char* peer_name = "peer_name";
    const char* only_tls = "mode::secure";
};

/// Whether a client port requests or requires a certificate from its clients.
enum class client_certificates : u8 { no, optional, yes };

/// The files and settings from which `credentials` are loaded.
struct files {
    /// This side's certificate, followed by any intermediate CAs.
    std::string cert_file{};
    /// The private key of the certificate.
    std::string key_file{};
    /// One or more trusted CAs.
    std::string ca_file{};
    /// A file of shared secrets, one NAME:HEX per line. Between nodes, it can replace `cert_file`,
    /// `key_file` and `ca_file`.
    std::string secret_file{};
    /// The passphrase of the private key, if the key is encrypted.
    secret passphrase{};
    /// Selects the settings for a client port, which also accepts TLS 1.2 and resumes sessions.
    bool for_clients = false;
    /// Whether clients must present a certificate. It applies only if `for_clients` is set.
    client_certificates auth_clients = client_certificates::yes;
    option_names names{};
};

/// A named pre-shared key: one line of a secret file.
struct shared_secret {
    std::string name;
    secret key;
    bool operator==(const shared_secret&) const = default;
};

namespace inner {

inline constexpr std::size_t file_bytes_max = 1u << 20;  // all public CAs total 220 KiB

// Normalizes PEM text. Removes the whitespace that editors add, and restores the line break that is
// missing if files without a final newline were concatenated.
inline secret plain_pem(std::string_view text) {
    secret made = secret::with_room(2 * text.size() + 1);
    while (!text.empty()) {
        std::string_view line = detail::trimmed(detail::take_line(text));
        if (const std::size_t joined = line.find("-----BEGIN", 1); joined != line.npos) {
            made.add(detail::trimmed(line.substr(0, joined)));
            made.add("\n");
            line.remove_prefix(joined);
        }
        // Empty lines are dropped, except for the one that ends the headers of an encrypted key.
        const bool headers = made.reveal().ends_with('\n') && line.starts_with("DEK-Info:");
        if (line.empty()) continue;
        made.add(line);
        made.add(headers ? "\n\n" : "\n");
    }
    return made;
}

inline held<BIO, BIO_free> reader_of(const secret& text) noexcept {
    return held<BIO, BIO_free>(
        BIO_new_mem_buf(text.reveal().data(), static_cast<int>(text.reveal().size())));
}

// Returns an error message if a whole PEM block is on one line, or an empty string otherwise.
inline std::string check_line_breaks(std::string_view text) {
    if (text.find("-----\\n") != text.npos)
        return "the file contains the characters \\n instead of line breaks";
    while (!text.empty()) {
        const std::string_view line = detail::take_line(text);
        if (line.find("-----END", line.find("-----BEGIN")) != line.npos) {
            return "the file has lost its line breaks. If it comes from a YAML file, write the "
                   "value with | instead of >";
        }
    }
    return {};
}

// Guesses what the file contains instead of the expected PEM data, and suggests a remedy.
inline std::string what_it_is(std::string_view text, bool expects_key) {
    const auto has = [&](std::string_view part) { return text.find(part) != text.npos; };
    if (text.empty()) return "the file is empty";
    if (text.starts_with("\xff\xfe") || text.starts_with("\xfe\xff"))
        return "the file is UTF-16. Save it as UTF-8";
    if (text[0] == '\x30' && text.find("-----BEGIN") == text.npos)
        return std::string(
                   "the file looks like DER or PKCS #12. Convert it to PEM, for example with ") +
               (expects_key ? "openssl pkey -inform der" : "openssl x509 -inform der");
    if (std::string why = check_line_breaks(text); !why.empty()) return why;
    if (has("-----BEGIN PKCS7") || has("-----BEGIN CMS")) {
        return expects_key ? "the file is PKCS #7, which holds certificates but no key"
                           : "the file is PKCS #7. Convert it with openssl pkcs7 -print_certs";
    }
    if (has("CERTIFICATE REQUEST-----"))
        return "the file is a certificate signing request. Use the certificate that the CA issued "
               "for it";
    if (has("PRIVATE KEY-----") && !has("CERTIFICATE-----"))
        return "the file is a private key. Check whether the files are swapped";
    if (has("CERTIFICATE-----")) {
        return expects_key ? "the file is a certificate. Check whether the files are swapped"
                           : "the line -----BEGIN CERTIFICATE----- is missing or corrupt. Copy the "
                             "file again";
    }
    if (has("-----BEGIN")) {
        return "the file has only other kinds of PEM data, such as a public key or a revocation "
               "list. Check its path";
    }
    return "expected a PEM file, which has a line -----BEGIN";
}

inline std::string read_certificates(std::string_view text, held_chain& into) {
    const secret pem = plain_pem(text);
    const auto from = reader_of(pem);
    into.reset(sk_X509_new_null());
    if (from == nullptr || into == nullptr) return "out of memory while reading the file";
    ERR_clear_error();
    const auto no_passphrase = [](char*, int, int, void*) { return -1; };
    while (X509* next = PEM_read_bio_X509_AUX(from.get(), nullptr, no_passphrase, nullptr)) {
        if (sk_X509_push(into.get(), next) == 0) X509_free(next);
    }
    const bool reached_end = ERR_GET_REASON(ERR_peek_last_error()) == PEM_R_NO_START_LINE;
    ERR_clear_error();
    const int count = sk_X509_num(into.get());
    if (!reached_end) {
        if (std::string why = check_line_breaks(text); !why.empty()) return why;
        return "certificate " + std::to_string(count + 1) +
               " in the file is truncated or corrupt. Copy the file again";
    }
    return count != 0 ? "" : "no certificate found: " + what_it_is(text, false);
}

inline std::string read_key(std::string_view text, const files& from,
                            held<EVP_PKEY, EVP_PKEY_free>& into) {
    const secret pem = plain_pem(text);
    const auto reader = reader_of(pem);
    if (reader == nullptr) return "out of memory while reading the file";
    std::string_view passphrase = from.passphrase.reveal();
    const auto supply_passphrase = [](char* to, int room, int, void* known) {
        const std::string_view words = *static_cast<std::string_view*>(known);
        return words.empty() ? -1
                             : static_cast<int>(words.copy(to, static_cast<std::size_t>(room)));
    };
    into.reset(PEM_read_bio_PrivateKey(reader.get(), nullptr, supply_passphrase, &passphrase));
    ERR_clear_error();
    if (into != nullptr) return {};
    if (const std::string why = check_line_breaks(text); !why.empty())
        return "no private key found: " + why;
    if (text.find("ENCRYPTED") != text.npos) {
        return std::string(passphrase.empty()
                               ? "the key is encrypted. Supply its passphrase with "
                               : "the key cannot be decrypted with the passphrase from ") +
               from.names.passphrase;
    }
    if (text.find("PRIVATE KEY-----") != text.npos)
        return "the key is truncated or corrupt. Copy the file again";
    return "no private key found: " + what_it_is(text, true);
}

inline std::string read_secret(std::string_view line, shared_secret& into) {
    constexpr std::string_view letters =
        "0123456789abcdefABCDEFghijklmnopqrstuvwxyzGHIJKLMNOPQRSTUVWXYZ-_.";
    const std::size_t colon = std::min(line.find(':'), line.size());
    const std::string_view name = detail::trimmed(line.substr(0, colon));
    if (colon == line.size() || name.empty() || name.size() > 32 ||
        name.find_first_not_of(letters) != name.npos)
        return "expected NAME:HEX, where NAME has up to 32 letters and digits";
    const std::string_view digits = detail::trimmed(line.substr(colon + 1));
    // Secrets must be long, because an attacker who records a handshake can guess them offline.
    if (digits.size() < 64 || digits.size() > 128 || digits.size() % 2 != 0 ||
        digits.find_first_not_of(letters.substr(0, 22)) != digits.npos)
        return "a secret must be 32 to 64 random bytes in hex. Generate one with openssl rand -hex "
               "32";
    into = {std::string(name), secret::with_room(digits.size() / 2)};
    for (std::size_t at = 0; at < digits.size(); at += 2) {
        const auto digit = [&](std::size_t which) {
            return OPENSSL_hexchar2int(static_cast<unsigned char>(digits[which]));
        };
        into.key.room()[0] = static_cast<std::byte>(digit(at) * 16 + digit(at + 1));
        into.key.grew(1);
    }
    return {};
}

inline std::string read_secrets(std::string_view text, std::vector<shared_secret>& into) {
    if (text.find('\0') != text.npos) return "the file is UTF-16 or binary. Save it as UTF-8";
    for (int number = 1; !text.empty(); ++number) {
        const std::string_view line = detail::take_entry(text);
        if (line.empty()) continue;
        shared_secret next;
        std::string why = read_secret(line, next);
        for (const shared_secret& each : into) {
            if (why.empty() && each.name == next.name)
                why = "the name is already used by an earlier line. Choose a different name";
        }
        if (into.size() == 16)
            why = "the file has more than 16 secrets. Remove those that no node uses";
        if (!why.empty()) return "line " + std::to_string(number) + ": " + why;
        into.push_back(std::move(next));
    }
    return into.empty() ? "the file contains no secret. Generate one with echo \"2026a:$(openssl "
                          "rand -hex 32)\""
                        : "";
}

}  // namespace inner
}  // namespace tls

RAFTKIT_NAMESPACE_END
