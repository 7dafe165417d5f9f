#pragma once
// Queries about deltas, which are snapshots that hold only the changes since another snapshot.
// chain.hpp combines a full snapshot and its deltas into a chain.

#include <raftkit/snapshot/manifest.hpp>

RAFTKIT_NAMESPACE_BEGIN

/// Whether a snapshot holds only the changes since another snapshot.
inline bool is_delta(const snapshot_manifest& of) noexcept {
    return !of.sections.empty() && of.sections.front().origin == section_origin::delta;
}

/// The number of deltas in a chain, and the sizes of its full and delta sections.
struct delta_share {
    u32 deltas = 0;
    u64 whole_bytes = 0, delta_bytes = 0;
};
/// Measures the deltas of a chain, even one that was received from a peer as a single snapshot.
inline delta_share deltas_in(const snapshot_manifest& of) noexcept {
    delta_share seen;
    for (const section_meta& each : of.sections) {
        if (each.origin == section_origin::delta) ++seen.deltas;
        (seen.deltas == 0 ? seen.whole_bytes : seen.delta_bytes) += each.bytes;
    }
    return seen;
}

/// Whether the next save may add a delta to the chain `newest`. A restore reads the whole chain, so
/// the chain must stay within `links_max` snapshots. Its existing deltas must also be smaller in
/// total than its full snapshot.
inline bool takes_delta(const snapshot_manifest& newest, u32 links_max) noexcept {
    const delta_share seen = deltas_in(newest);
    return seen.deltas + 1 < links_max && seen.delta_bytes < seen.whole_bytes &&
           newest.sections.size() < manifest_sections_max / 2;
}

RAFTKIT_NAMESPACE_END
