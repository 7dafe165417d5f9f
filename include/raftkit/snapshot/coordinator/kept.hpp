#pragma once
// The snapshots that are kept, as the store lists them, and what they say to those who judge the
// log. Included by coordinator.hpp alone.

#include <raftkit/snapshot/coordinator.hpp>

RAFTKIT_NAMESPACE_BEGIN

inline void coordinator::relisted(const std::vector<snapshot_manifest>& listing, instant now,
                                  snapshot_actions& out) {
    nothing_new_at_ = {};  // the snapshot that said as much may be gone
    kept_.adopt(listing, now);
    out.next.compact.ask();
}

// A failed removal is tried again by the next round of retention; it is no reason to stop anything.
inline void coordinator::removed(snapshot_id id, error status, snapshot_actions& out) {
    if (!status || status.code == errc::not_found) {
        kept_.erase(id);
        return out.next.compact.ask();
    }
    if (kept_snapshots::entry* stays = kept_.find(id)) stays->leaving = false;
}

inline void coordinator::describe(log_shape& shape) const noexcept {
    const auto index_of = [](const kept_snapshots::entry* of) {
        return of != nullptr ? of->manifest.meta.id.at.index : index_t{};
    };
    shape.snapshot = newest();
    shape.previous_snapshot = index_of(kept_.previous());
    shape.oldest_kept = index_of(kept_.oldest());
    if (const auto* last = kept_.newest()) shape.snapshot_at = last->published_at;
}

inline void coordinator::describe(log_bounds& bounds) const noexcept {
    const kept_snapshots::entry* oldest = kept_.oldest();
    bounds.newest = newest();
    bounds.oldest_kept = oldest != nullptr ? oldest->manifest.meta.id.at.index : index_t{};
    bounds.hold_bytes_max = options_.snapshot_hold_bytes_max;
    bounds.fallback = options_.snapshot_fallback;
}

RAFTKIT_NAMESPACE_END
