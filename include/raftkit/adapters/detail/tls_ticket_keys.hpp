#pragma once
// The keys that encrypt TLS session tickets. OpenSSL would use one key for the whole life of a
// context, so stealing it would expose every recorded TLS 1.2 session. RFC 9325 §3.4 therefore
// requires that ticket keys are replaced regularly, and that old ones are destroyed.

#include <openssl/core_names.h>
#include <openssl/rand.h>
#include <openssl/ssl.h>

#include <algorithm>
#include <array>
#include <mutex>

#include <raftkit/base/ordinal.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace tls::inner {

// A key encrypts new tickets for one period, decrypts them for a second period, and is then erased.
// Thread-safe. Times are in seconds since 1970.
class ticket_keys {
public:
    // The length of a period, which is also the lifetime of a ticket.
    static constexpr i64 period_seconds = 7200;

    // Retires the keys whose period has passed.
    void rotate_if_due(i64 now) noexcept {
        const std::lock_guard<std::mutex> guard(mutex_);
        rotate_locked(now);
    }

    // Sets up `cipher` and `mac` for a new ticket, and writes the ticket's key name and IV. Returns
    // false if OpenSSL fails.
    bool prepare_encryption(i64 now, unsigned char* name, unsigned char* iv, EVP_CIPHER_CTX* cipher,
                            EVP_MAC_CTX* mac) noexcept {
        const std::lock_guard<std::mutex> guard(mutex_);
        rotate_locked(now);
        if (!current_.valid) {
            if (!current_.generate()) return false;
            // A new period would postpone the erasure of the previous key.
            if (!previous_.valid) period_start_ = now;
        }
        std::copy(current_.name.begin(), current_.name.end(), name);
        return RAND_bytes(iv, iv_bytes) == 1 && current_.install(iv, cipher, mac, true);
    }

    // Sets up `cipher` and `mac` for a received ticket. Returns false if no key has that name.
    bool prepare_decryption(i64 now, const unsigned char* name, const unsigned char* iv,
                            EVP_CIPHER_CTX* cipher, EVP_MAC_CTX* mac) noexcept {
        const std::lock_guard<std::mutex> guard(mutex_);
        rotate_locked(now);
        for (const key* each : {&current_, &previous_}) {
            if (each->valid && std::equal(each->name.begin(), each->name.end(), name))
                return each->install(iv, cipher, mac, false);
        }
        return false;
    }

    ticket_keys() = default;
    ticket_keys(ticket_keys&&) = delete;
    ~ticket_keys() {
        current_.erase();
        previous_.erase();
    }

private:
    static constexpr int iv_bytes = 16;

    struct key {
        std::array<unsigned char, 16> name{};
        std::array<unsigned char, 32> cipher_key{}, mac_key{};
        bool valid = false;

        bool generate() noexcept {
            valid = RAND_bytes(name.data(), sizeof name) == 1 &&
                    RAND_priv_bytes(cipher_key.data(), sizeof cipher_key) == 1 &&
                    RAND_priv_bytes(mac_key.data(), sizeof mac_key) == 1;
            return valid;
        }
        void erase() noexcept {
            OPENSSL_cleanse(cipher_key.data(), cipher_key.size());
            OPENSSL_cleanse(mac_key.data(), mac_key.size());
            valid = false;
        }
        bool install(const unsigned char* iv, EVP_CIPHER_CTX* cipher, EVP_MAC_CTX* mac,
                     bool encrypts) const noexcept {
            char digest[] = "SHA256";
            const OSSL_PARAM settings[] = {
                OSSL_PARAM_construct_utf8_string(OSSL_MAC_PARAM_DIGEST, digest, 0),
                OSSL_PARAM_construct_end()};
            return EVP_MAC_init(mac, mac_key.data(), mac_key.size(), settings) == 1 &&
                   EVP_CipherInit_ex(cipher, EVP_aes_256_cbc(), nullptr, cipher_key.data(), iv,
                                     encrypts ? 1 : 0) == 1;
        }
    };

    void rotate_locked(i64 now) noexcept {
        // A clock that is set back must not extend the life of a key by more than one period.
        period_start_ = std::min(period_start_, now);
        for (int step = 0; step < 2 && now - period_start_ >= period_seconds; ++step) {
            previous_ = current_;
            current_.erase();
            period_start_ += period_seconds;
        }
    }

    std::mutex mutex_;
    key current_, previous_;
    i64 period_start_ = 0;
};

}  // namespace tls::inner

RAFTKIT_NAMESPACE_END
