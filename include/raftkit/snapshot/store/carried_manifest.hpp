#pragma once
// A store that keeps other bytes than it was given (coded.hpp, deduplicating.hpp) is a store inside
// whose manifests say what those bytes are. That of the snapshot as everybody else knows it comes
// along: in the user_meta of empty sections at the end, 64 KiB in each.

#include <algorithm>
#include <vector>

#include <raftkit/base/detail/errors/store.hpp>
#include <raftkit/port/apply.hpp>
#include <raftkit/snapshot/manifest.hpp>

RAFTKIT_NAMESPACE_BEGIN

// What the store inside is asked for. `codec` says that its bytes are others, so that nobody takes
// them for a state.
inline snapshot_manifest to_carry(const snapshot_manifest& plain, u32 codec) {
    snapshot_manifest made;
    made.meta = plain.meta;
    made.created_at_unix_ms = plain.created_at_unix_ms;
    made.codec = codec;
    made.schema = plain.schema;
    return made;
}

// Ends a save whose sections so far are `sections`.
template <class Writer>
result<void> write_carried(Writer& to, u32 sections, byte_span manifest) {
    do {
        const byte_span part =
            manifest.first(std::min<std::size_t>(manifest.size(), section_user_meta_bytes_max));
        manifest = manifest.subspan(part.size());
        section_meta named;
        named.name = "manifest";
        named.user_meta.assign(part.begin(), part.end());
        result<void> written = to.begin_section(named);
        if (written) written = to.write({sections++, 0, {}, true, manifest.empty()});
        if (!written) return written;
    } while (!manifest.empty());
    return {};
}

inline std::vector<std::byte> carried_in(const snapshot_manifest& stored, u32 sections) {
    std::vector<std::byte> manifest;
    for (std::size_t at = sections; at < stored.sections.size(); ++at) {
        const std::vector<std::byte>& part = stored.sections[at].user_meta;
        manifest.insert(manifest.end(), part.begin(), part.end());
    }
    return manifest;
}

// What is known only outside, and what only inside: settle() changes the store inside.
inline result<snapshot_manifest> decode_carried(byte_span manifest,
                                                const snapshot_manifest& stored) noexcept {
    result<snapshot_manifest> plain = decode_manifest(manifest);
    if (!plain) return plain;
    if (plain->meta.id != stored.meta.id)
        return error{errc::corrupt, 0, detail::store_errors.wrong_manifest};
    plain->meta.installing = stored.meta.installing;
    return plain;
}

RAFTKIT_NAMESPACE_END
