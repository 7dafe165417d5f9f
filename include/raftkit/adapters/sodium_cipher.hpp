#pragma once
// An XChaCha20-Poly1305 cipher for codec::sealed. It needs libsodium 1.0.18 or later: link with
// `-lsodium`. The nonces are long enough to be generated randomly without risk of a collision.
//
//   an encrypted chunk:   24-byte nonce | ciphertext, as long as the plaintext | 16-byte tag

#include <sodium.h>

#include <memory>
#include <mutex>
#include <string>
#include <utility>
#include <vector>

#include <raftkit/base/error_text.hpp>
#include <raftkit/io/detail/anchored_path.hpp>
#include <raftkit/io/detail/private_file.hpp>
#include <raftkit/policy/codec/key_file.hpp>
#include <raftkit/policy/codec/sealed.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace codec {

/// Encrypts snapshot chunks with keys from a key file (policy/codec/key_file.hpp), which can be
/// reloaded while the cipher is in use.
///
/// Thread-safe. Copies share their keys, so give one copy to the store and keep another for
/// reload(). The keys and the file's text are kept only in memory from sodium_malloc(). That memory
/// is excluded from swap and core dumps where the system allows it, and is wiped after its last
/// use.
class sodium_cipher {
    static constexpr u32 nonce_bytes = crypto_aead_xchacha20poly1305_ietf_NPUBBYTES;
    static constexpr std::size_t key_bytes = crypto_aead_xchacha20poly1305_ietf_KEYBYTES;
    static_assert(key_file::key_digits == 2 * key_bytes);

public:
    static constexpr u32 id = 3;
    static constexpr u32 overhead = nonce_bytes + crypto_aead_xchacha20poly1305_ietf_ABYTES;

    /// Loads the keys from `path`, and blocks while reading. The path must name a pipe, or a file
    /// that only its owner can read (io/detail/private_file.hpp).
    static result<sodium_cipher> from_file(const std::string& path);
    /// Reads the key file again, and blocks while reading. Snapshots that start afterwards use the
    /// key on the file's last line, while a snapshot in progress keeps its key. Fails with
    /// `invalid_option` if the file is a pipe, or if it assigns a different key to an id that is
    /// already loaded. A failure leaves the keys unchanged.
    result<void> reload();

    /// Returns the id of the key for new snapshots.
    u64 key() const noexcept { return keys()->ids.back(); }
    /// Encrypts `plain` with the key whose id is `with`, and authenticates `bound` as associated
    /// data. `into` must be `overhead` bytes longer than `plain`. Returns false if the key is
    /// unknown.
    bool seal(u64 with, byte_span bound, byte_span plain, mutable_byte_span into) const noexcept;
    /// Decrypts `sealed` into `into`. Returns false if the key is unknown or authentication fails.
    bool open(u64 with, byte_span bound, byte_span sealed, mutable_byte_span into) const noexcept;
    /// Returns the `unauthentic` error that explains why open() failed with the key id `with`.
    error refusal(u64 with) const noexcept;

private:
    struct wiping_deleter {
        std::size_t bytes;
        void operator()(std::byte* memory) const noexcept {
            sodium_memzero(memory, bytes);
            sodium_free(memory);
        }
    };
    using secret_bytes = std::unique_ptr<std::byte, wiping_deleter>;

    // The keys from one reading of the file. They are immutable, so encryption needs no lock.
    struct key_ring {
        std::vector<u64> ids;
        secret_bytes secrets;  // key_bytes for each id
        bool repeatable;       // false if the file is a pipe, which cannot be read again

        const unsigned char* find(u64 wanted) const noexcept {
            for (std::size_t at = 0; at < ids.size(); ++at) {
                if (ids[at] == wanted) return raw(secrets.get() + at * key_bytes);
            }
            return nullptr;
        }
    };
    using shared_ring = std::shared_ptr<const key_ring>;
    struct shared_state {
        std::string path;
        std::mutex reloading;  // held during file I/O, so encryption never takes it
        std::mutex guard;      // protects `ring`
        shared_ring ring;
    };

    sodium_cipher() = default;
    static result<shared_ring> read_keys(const std::string& path);
    shared_ring keys() const noexcept {
        const std::lock_guard held(state_->guard);
        return state_->ring;
    }
    static secret_bytes allocate(std::size_t bytes) noexcept {
        return {static_cast<std::byte*>(sodium_malloc(bytes)), wiping_deleter{bytes}};
    }
    static unsigned char* raw(std::byte* at) noexcept {
        return reinterpret_cast<unsigned char*>(at);
    }
    static const unsigned char* raw(const std::byte* at) noexcept {
        return reinterpret_cast<const unsigned char*>(at);
    }

    std::shared_ptr<shared_state> state_ = std::make_shared<shared_state>();
};

static_assert(explaining_cipher<sodium_cipher>);

inline result<sodium_cipher> sodium_cipher::from_file(const std::string& path) {
    if (sodium_init() < 0) return error{errc::io, 0, detail::key_file_errors.sodium_init};
    // The caller may have passed the key itself instead of a path. Reject that here, because the
    // error for a missing file would quote the path, and so reveal the key.
    if (key_file::parse(path, ""))
        return error{errc::invalid_option, 0, detail::key_file_errors.key_as_path};
    result<shared_ring> found = read_keys(path);
    if (!found) return found.why();
    sodium_cipher made;
    made.state_->path = raftkit::detail::anchored_path<posix_files>(path);
    made.state_->ring = std::move(*found);
    return made;
}

inline auto sodium_cipher::read_keys(const std::string& path) -> result<shared_ring> {
    const error no_memory{errc::no_space, 0, "codec::sodium_cipher: no memory for keys"};
    // the extra byte detects an oversized file
    constexpr std::size_t capacity = key_file::bytes_max + 1;
    const secret_bytes text = allocate(capacity);
    if (text == nullptr) return no_memory;
    const auto file = raftkit::detail::read_private_file(path, {text.get(), capacity});
    if (!file) return file.why();
    const auto lines = key_file::parse(as_text(byte_span(text.get(), file->bytes)), path);
    if (!lines) return lines.why();
    key_ring made{{}, allocate(lines->size() * key_bytes), file->repeatable};
    if (made.secrets == nullptr) return no_memory;
    for (const key_line& each : *lines) {
        const int failed =
            sodium_hex2bin(raw(made.secrets.get() + made.ids.size() * key_bytes), key_bytes,
                           each.digits.data(), each.digits.size(), nullptr, nullptr, nullptr);
        RAFTKIT_ASSERT(failed == 0);
        made.ids.push_back(each.id);
    }
    return shared_ring(std::make_shared<key_ring>(std::move(made)));
}

inline result<void> sodium_cipher::reload() {
    const std::lock_guard reload_lock(state_->reloading);
    const std::string& path = state_->path;
    const shared_ring before = keys();
    if (!before->repeatable)
        return raftkit::detail::about({errc::invalid_option, 0, detail::key_file_errors.pipe},
                                      path);
    result<shared_ring> now = read_keys(path);
    if (!now) return now.why();
    // Reject a file that assigns a new key to an id that is already loaded. Snapshots would
    // otherwise use one id for two keys, and no key file could decrypt all of them.
    for (const u64 each : before->ids) {
        const unsigned char* const secret = (*now)->find(each);
        if (secret == nullptr || sodium_memcmp(secret, before->find(each), key_bytes) == 0)
            continue;
        const error changed{errc::invalid_option, 0, detail::key_file_errors.changed_key, each};
        return raftkit::detail::about_numbered(changed, path);
    }
    const std::lock_guard held(state_->guard);
    state_->ring = std::move(*now);
    return {};
}

inline bool sodium_cipher::seal(u64 with, byte_span bound, byte_span plain,
                                mutable_byte_span into) const noexcept {
    RAFTKIT_ASSERT(into.size() == plain.size() + overhead);
    const shared_ring ring = keys();
    const unsigned char* const secret = ring->find(with);
    if (secret == nullptr) return false;
    randombytes_buf(into.data(), nonce_bytes);
    return crypto_aead_xchacha20poly1305_ietf_encrypt(
               raw(into.data()) + nonce_bytes, nullptr, raw(plain.data()), plain.size(),
               raw(bound.data()), bound.size(), nullptr, raw(into.data()), secret) == 0;
}

inline bool sodium_cipher::open(u64 with, byte_span bound, byte_span sealed,
                                mutable_byte_span into) const noexcept {
    RAFTKIT_ASSERT(sealed.size() == into.size() + overhead);
    const shared_ring ring = keys();
    const unsigned char* const secret = ring->find(with);
    return secret != nullptr &&
           crypto_aead_xchacha20poly1305_ietf_decrypt(
               raw(into.data()), nullptr, nullptr, raw(sealed.data()) + nonce_bytes,
               sealed.size() - nonce_bytes, raw(bound.data()), bound.size(), raw(sealed.data()),
               secret) == 0;
}

inline error sodium_cipher::refusal(u64 with) const noexcept {
    const bool known = keys()->find(with) != nullptr;
    const char* const why =
        known ? detail::key_file_errors.wrong_key : detail::key_file_errors.missing_key;
    return raftkit::detail::about_numbered({errc::unauthentic, 0, why, with}, state_->path);
}

}  // namespace codec

RAFTKIT_NAMESPACE_END
