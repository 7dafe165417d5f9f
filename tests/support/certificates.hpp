#pragma once
// Creates valid and invalid certificates for tests, and stores them in a temporary directory.

#include <doctest/doctest.h>

#include <stdlib.h>

#include <ctime>
#include <filesystem>
#include <fstream>
#include <iterator>

#include <raftkit/adapters/tls_credentials.hpp>

namespace tls_support {

using namespace raftkit;
using tls::inner::held;

inline constexpr i64 day = 86'400;

struct wanted {
    std::string names{};  // For example DNS:node-1.orders. Empty for a CA.
    std::string usage = "serverAuth,clientAuth";
    i64 from = -day, to = 90 * day;  // The validity period, in seconds from now.
    std::string subject = "leaf";
};

struct certificate {
    std::shared_ptr<X509> made;
    std::shared_ptr<EVP_PKEY> key;

    template <class Write>
    static std::string capture_bio_output(Write write) {
        const held<BIO, BIO_free> to(BIO_new(BIO_s_mem()));
        REQUIRE(write(to.get()) == 1);
        std::string text(1 << 14, '\0');
        text.resize(static_cast<std::size_t>(BIO_read(to.get(), text.data(), 1 << 14)));
        return text;
    }
    std::string pem() const {
        return capture_bio_output([&](BIO* to) { return PEM_write_bio_X509(to, made.get()); });
    }
    std::string key_pem(const char* passphrase = nullptr) const {
        return capture_bio_output([&](BIO* to) {
            return PEM_write_bio_PrivateKey(to, key.get(),
                                            passphrase != nullptr ? EVP_aes_128_cbc() : nullptr,
                                            nullptr, 0, nullptr, const_cast<char*>(passphrase));
        });
    }
};

// Issues a certificate, which is self-signed if `issuer` is null.
inline certificate issue(const wanted& what, const certificate* issuer) {
    const certificate it{{X509_new(), X509_free},
                         {EVP_PKEY_Q_keygen(nullptr, nullptr, "EC", "P-256"), EVP_PKEY_free}};
    const certificate& by = issuer != nullptr ? *issuer : it;
    X509* const made = it.made.get();
    static long serial = 0;
    X509_set_version(made, X509_VERSION_3);
    ASN1_INTEGER_set(X509_get_serialNumber(made), ++serial);
    // OpenSSL's default is time(), which can still be in the previous second of the clock that
    // sessions read. A certificate with one second to live would then be expired from the start.
    std::time_t now = tls::seconds_now();
    X509_time_adj(X509_getm_notBefore(made), what.from, &now);
    X509_time_adj(X509_getm_notAfter(made), what.to, &now);
    X509_set_pubkey(made, it.key.get());
    X509_NAME_add_entry_by_txt(X509_get_subject_name(made), "CN", MBSTRING_ASC,
                               reinterpret_cast<const unsigned char*>(what.subject.c_str()), -1, -1,
                               0);
    X509_set_issuer_name(made, X509_get_subject_name(by.made.get()));
    const auto extend = [&](int which, const std::string& value) {
        const held<X509_EXTENSION, X509_EXTENSION_free> one(
            X509V3_EXT_conf_nid(nullptr, nullptr, which, value.c_str()));
        REQUIRE(X509_add_ext(made, one.get(), -1) == 1);
    };
    extend(NID_basic_constraints, what.names.empty() ? "critical,CA:TRUE" : "CA:FALSE");
    if (!what.names.empty()) {
        extend(NID_subject_alt_name, what.names);
        extend(NID_ext_key_usage, what.usage);
    }
    REQUIRE(X509_sign(made, by.key.get(), EVP_sha256()) > 0);
    return it;
}

inline certificate authority(const std::string& name) { return issue({.subject = name}, nullptr); }
inline std::string name_of_node(u64 id) { return "DNS:node-" + std::to_string(id) + ".orders"; }

class folder {
public:
    folder() : path_(std::filesystem::temp_directory_path() / "raftkit-tls-XXXXXX") {
        REQUIRE(::mkdtemp(path_.data()) != nullptr);
    }
    folder(folder&&) = delete;
    ~folder() { std::filesystem::remove_all(path_); }

    std::string path(const std::string& name) const { return path_ + "/" + name; }
    std::string put(const std::string& name, const std::string& text, int mode = 0600) const {
        std::ofstream(path(name), std::ios::binary) << text;
        std::filesystem::permissions(path(name), static_cast<std::filesystem::perms>(mode));
        return path(name);
    }
    tls::files put(const std::string& name, const certificate& own,
                   const std::string& trusted) const {
        return {.cert_file = put(name + ".pem", own.pem()),
                .key_file = put(name + ".key", own.key_pem()),
                .ca_file = put(name + "-ca.pem", trusted)};
    }
    // Removes the directory's path from `text`, because it differs from run to run.
    std::string plain(std::string text) const {
        for (std::size_t at = 0; (at = text.find(path(""))) != text.npos;)
            text.erase(at, path_.size() + 1);
        return text;
    }

private:
    std::string path_;
};

inline tls::credentials keys_of(tls::files from) {
    tls::credentials keys(std::move(from));
    REQUIRE(keys.load() == "");
    return keys;
}

}  // namespace tls_support
