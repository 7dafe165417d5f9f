#pragma once
// Recognizes a custom reader that wraps one of raftkit's readers, and reports the digests of that
// reader's bytes. The types reveal nothing about that, and snapshot_manifest must not gain a
// member, because a custom store may serialize it by reflection.

#include <raftkit/port/manifest.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace detail {

/// The digest of the snapshot whose verifying reader this thread has called last, or zeros.
inline thread_local digest128 last_verified_digest{};

/// Returns `own`. A reader that verifies the stored bytes itself calls this whenever it is used.
inline const snapshot_manifest& as_verified(const snapshot_manifest& own) noexcept {
    last_verified_digest = own.meta.digest;
    return own;
}
/// Returns whether the last read of `reader`, or its manifest(), has used a verifying reader with
/// the same digest.
bool has_verified_manifest(const auto& reader) noexcept {
    const digest128 reported = reader.manifest().meta.digest;
    return reported == last_verified_digest && reported != digest128{};
}

}  // namespace detail

RAFTKIT_NAMESPACE_END
