#pragma once
// Recognizes a custom reader that wraps one of raftkit's readers, and passes on its manifest. The
// types reveal nothing about that, and snapshot_manifest must not gain a member, because a custom
// store may serialize it by reflection.

#include <raftkit/port/manifest.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace detail {

inline thread_local const snapshot_manifest* last_verified_manifest = nullptr;

/// A reader that verifies the stored bytes itself returns this from its manifest().
inline const snapshot_manifest& as_verified(const snapshot_manifest& own) noexcept {
    last_verified_manifest = &own;
    return own;
}
/// Returns whether the manifest() of `reader` returns the result of as_verified().
bool has_verified_manifest(const auto& reader) noexcept {
    last_verified_manifest = nullptr;
    const snapshot_manifest& returned = reader.manifest();
    return &returned == last_verified_manifest;
}

}  // namespace detail

RAFTKIT_NAMESPACE_END
