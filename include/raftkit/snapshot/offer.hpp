#pragma once
// What an offer carries beside the snapshot's meta, opaque to the core: the manifest as it is
// stored, and behind it the ids (u64) of peers that have the very same snapshot, as far as the
// leader knows. They may have removed it since: whoever asks them falls back to the leader.

#include <span>
#include <vector>

#include <raftkit/snapshot/manifest.hpp>

RAFTKIT_NAMESPACE_BEGIN

struct offered_snapshot {
    snapshot_manifest manifest;
    std::vector<node_id> holders;
};

// Appends to `into`. Requires: as encode() of a manifest.
inline void encode_offer(const snapshot_manifest& manifest, std::span<const node_id> holders,
                         std::vector<std::byte>& into) {
    encode(without_references(manifest), into);
    for (const node_id each : holders) {
        into.resize(into.size() + 8);
        store_le(into.data() + into.size() - 8, each.value);
    }
}

inline result<offered_snapshot> decode_offer(byte_span bytes) noexcept {
    const u64 first = manifest_bytes_at(bytes);
    if (first > bytes.size() || (bytes.size() - first) % 8 != 0 ||
        (bytes.size() - first) / 8 > peers_max) {
        return error{errc::corrupt, 0, detail::snapshot_errors.offer_corrupt};
    }
    result<snapshot_manifest> manifest =
        decode_manifest(bytes.first(static_cast<std::size_t>(first)));
    if (!manifest) return manifest.why();
    offered_snapshot made{std::move(*manifest), {}};
    for (auto at = static_cast<std::size_t>(first); at < bytes.size(); at += 8)
        made.holders.push_back({load_le<u64>(bytes.data() + at)});
    return made;
}

RAFTKIT_NAMESPACE_END
