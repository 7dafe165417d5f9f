#pragma once
// The encryption keys from `--key-file`, if any. The class `keys` implements the cipher interface
// even without a key file, or in a build without libsodium (BACKUP_SODIUM), but it then fails to
// decrypt anything. An encrypted snapshot is thus reported as encrypted, instead of being skipped
// or reported as corrupt.

#include <optional>
#include <string>

#include <raftkit/base/error_text.hpp>
#include <raftkit/policy/codec/sealed.hpp>
#include <raftkit/snapshot/store/coded.hpp>
#ifdef BACKUP_SODIUM
#include <raftkit/adapters/sodium_cipher.hpp>
#endif

namespace backup {

using namespace raftkit;

inline constexpr char no_key_file[] = "no --key-file";
inline constexpr char no_sodium[] =
    "--key-file: built without libsodium (apt install libsodium-dev)";

#ifdef BACKUP_SODIUM
using cipher = codec::sodium_cipher;
#else
struct cipher {
    static result<cipher> from_file(const std::string&) { return refusal(0); }
    static result<void> reload() { return refusal(0); }
    static u64 key() noexcept { return 0; }
    static bool seal(u64, byte_span, byte_span, mutable_byte_span) noexcept { return false; }
    static bool open(u64, byte_span, byte_span, mutable_byte_span) noexcept { return false; }
    static error refusal(u64) noexcept { return {errc::invalid_option, 0, no_sodium}; }
};
#endif

/// A cipher with the keys from the key file. Copies of this object share the keys, so reload()
/// affects all copies.
class keys {
public:
    static constexpr u32 id = 3, overhead = 40;
#ifdef BACKUP_SODIUM
    static_assert(id == cipher::id && overhead == cipher::overhead);
#endif

    static result<keys> from_file(const std::string& path) {
        const result<cipher> found = cipher::from_file(path);
        if (!found) return found.why();
        keys loaded;
        loaded.cipher_ = *found;
        return loaded;
    }
    bool has_keys() const noexcept { return cipher_.has_value(); }
    result<void> reload() { return has_keys() ? cipher_->reload() : result<void>(); }

    u64 key() const noexcept { return has_keys() ? cipher_->key() : 0; }
    bool seal(u64 key_id, byte_span associated_data, byte_span plain,
              mutable_byte_span into) const noexcept {
        return has_keys() && cipher_->seal(key_id, associated_data, plain, into);
    }
    bool open(u64 key_id, byte_span associated_data, byte_span sealed,
              mutable_byte_span into) const noexcept {
        return has_keys() && cipher_->open(key_id, associated_data, sealed, into);
    }
    error refusal(u64 key_id) const noexcept {
        return has_keys() ? cipher_->refusal(key_id)
                          : error{errc::unauthentic, 0, no_key_file, key_id};
    }

private:
    std::optional<cipher> cipher_;
};
static_assert(codec::explaining_cipher<keys>);

/// Returns the id of the key that encrypts a snapshot, or nothing if it is not encrypted. The id is
/// not secret. `stored` must be the manifest as it is stored, before the `coded` store wrapper has
/// decoded it.
inline std::optional<u64> key_id_of(const snapshot_manifest& stored) {
    // The id of a codec chain has one byte per codec. The highest byte identifies the codec that
    // was applied last.
    u32 last = stored.codec;
    while (last > 0xff) last >>= 8;
    if (last != keys::id) return std::nullopt;
    const result<coded_snapshot::head> head = coded_snapshot::head_of(stored);
    return head ? std::optional(head->key) : std::nullopt;
}

/// Like to_string(), but names this program's option in errors about the key file.
inline std::string describe_error(const error& why) {
    if (why.where == &no_sodium[0]) return no_sodium;
    if (why.where != &no_key_file[0]) return to_string(why);
    return "a snapshot is encrypted with key " + std::to_string(why.detail) +
           ". Use --key-file to name the file that contains this key";
}

}  // namespace backup
