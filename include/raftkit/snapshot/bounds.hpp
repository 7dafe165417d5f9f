#pragma once
// What may go: the log behind the snapshots, and old snapshots. Pure functions over plain facts; a
// policy proposes, these clamp.
//
//                 oldest kept      newest
//   snapshots         S1             S2
//   log        . . . .|==============|=======|=====]
//              goes   ^ with fallback        ^ applied
//                       stays to the right of the leftmost bound, and the first index never falls

#include <algorithm>
#include <vector>

#include <raftkit/base/detail/few.hpp>
#include <raftkit/base/detail/lean_vector.hpp>
#include <raftkit/concepts/policies.hpp>
#include <raftkit/port/manifest.hpp>

RAFTKIT_NAMESPACE_BEGIN

struct log_bounds {
    index_t first, last, applied;
    index_t newest, oldest_kept;  // durable snapshots; 0: there is none
    index_t shipped;              // the lowest one on its way to a peer, its lease alive; 0: none
    u32 bytes_per_entry = 0;
    u64 hold_bytes_max = 0;
    bool fallback = true;
};

// Whether the log behind a snapshot that is being shipped is still held: up to hold_bytes_max.
constexpr bool holds_shipped(const log_bounds& facts) noexcept {
    if (!facts.shipped || facts.shipped >= facts.last) return bool(facts.shipped);
    const u64 entries = facts.last.value - facts.shipped.value;
    return facts.bytes_per_entry == 0 || entries <= facts.hold_bytes_max / facts.bytes_per_entry;
}

// What follows `after` is needed, too: as long as that much may be held. Who needs more gets
// another snapshot, and takes nothing from the others.
constexpr void hold_behind(log_bounds& facts, index_t after) noexcept {
    log_bounds alone = facts;
    alone.shipped = after;
    if (holds_shipped(alone) && (!facts.shipped || after < facts.shipped)) facts.shipped = after;
}

// The first index that stays, when a policy wants to keep from `wanted`. Never below `first`, never
// above what is durable, applied and needed.
constexpr index_t clamp_keep_from(index_t wanted, const log_bounds& facts) noexcept {
    if (!facts.newest) return facts.first;
    index_t keep = std::min(wanted, facts.newest.next());
    keep = std::min(keep, facts.applied.next());
    if (facts.fallback && facts.oldest_kept) keep = std::min(keep, facts.oldest_kept.next());
    if (holds_shipped(facts)) keep = std::min(keep, facts.shipped.next());
    return std::max(keep, facts.first);
}

// What is not in the archive yet stays, too: as long as that much may be held.
constexpr index_t keep_for_archive(index_t keep, index_t archived,
                                   const log_bounds& facts) noexcept {
    const u64 entries = facts.last.value - std::min(archived, facts.last).value;
    if (facts.bytes_per_entry != 0 && entries > facts.hold_bytes_max / facts.bytes_per_entry)
        return keep;
    return std::max(std::min(keep, archived.next()), facts.first);
}

// The listed snapshots, newest first, and what was decided about them.
class kept_snapshots {
public:
    struct entry {
        snapshot_manifest manifest;
        instant published_at;
        bool leaving = false;  // its removal was ordered
        bool held = false;     // it was to go, but somebody had it
    };

    // A listing of the store replaces what is known; what stays keeps its time and its fate.
    [[gnu::cold]] void adopt(const std::vector<snapshot_manifest>& listing, instant now) {
        detail::lean_vector<entry> next;
        next.reserve(listing.size());
        for (const snapshot_manifest& each : listing) {
            const entry* known = find(each.meta.id);
            next.push_back({each, known != nullptr ? known->published_at : now,
                            known != nullptr && known->leaving, known != nullptr && known->held});
        }
        entries_ = std::move(next);
        detail::heap_sort(entries_.data(), entries_.size(), [](const entry& a, const entry& b) {
            return older(b.manifest.meta.id, a.manifest.meta.id);
        });
    }
    // One more is durable, though no listing came with it.
    void insert(const snapshot_manifest& made, instant now) {
        if (find(made.meta.id) != nullptr) return;
        const auto place = detail::first_where(entries_, [&](const entry& each) {
            return older(each.manifest.meta.id, made.meta.id);
        });
        entries_.insert(place, entry{made, now, false});
    }
    void erase(snapshot_id id) {
        entries_.erase_if([&](const entry& each) { return each.manifest.meta.id == id; });
    }

    bool empty() const noexcept { return entries_.empty(); }
    bool holds_some() const noexcept {
        return detail::some_of(entries_, [](const entry& each) { return each.held; });
    }
    std::size_t size() const noexcept { return entries_.size(); }
    const detail::lean_vector<entry>& entries() const noexcept { return entries_; }
    entry* find(snapshot_id id) noexcept {
        for (entry& each : entries_) {
            if (each.manifest.meta.id == id) return &each;
        }
        return nullptr;
    }
    const entry* find(snapshot_id id) const noexcept {
        return const_cast<kept_snapshots*>(this)->find(id);
    }
    // These three are of those that stay: what is on its way out is nothing to go on from.
    const entry* newest() const noexcept { return staying(0); }
    const entry* previous() const noexcept { return staying(1); }
    const entry* oldest() const noexcept {
        for (std::size_t rank = entries_.size(); rank > 0; --rank) {
            if (!entries_[rank - 1].leaving) return &entries_[rank - 1];
        }
        return nullptr;
    }
    // The newest that a machine which is at `applied` has come to; null if there is none.
    const entry* reached(index_t applied) const noexcept {
        for (const entry& each : entries_) {
            if (each.manifest.meta.id.at.index <= applied) return &each;
        }
        return nullptr;
    }
    u64 bytes() const noexcept {
        u64 sum = 0;
        for (const entry& each : entries_) sum += each.manifest.meta.bytes;
        return sum;
    }

    void leaves(snapshot_id id) noexcept {
        if (entry* gone = find(id)) gone->leaving = true;
    }
    // Marks what retention lets go and nothing pins; the newest always stays. Each id is told once.
    // `held_alone`: only what a pin kept before, which needs no new listing.
    template <class Retention, class Pinned, class Leaves>
    void retain(const Retention& policy, instant now, Pinned&& pinned, Leaves&& leaves,
                bool held_alone = false) {
        u32 staying = 0;
        for (entry& each : entries_) {
            if (each.leaving) continue;
            const u32 rank = staying++;
            if (rank == 0 || (held_alone && !each.held)) continue;
            const snapshot_meta& meta = each.manifest.meta;
            const kept_snapshot asked{meta.id, meta.bytes, rank, each.published_at, meta.origin};
            const bool goes = !policy.keeps(asked, now);
            each.held = goes && pinned(meta.id);
            if (!goes || each.held) continue;
            each.leaving = true;
            leaves(meta.id);
        }
    }

private:
    const entry* staying(std::size_t rank) const noexcept {
        for (const entry& each : entries_) {
            if (!each.leaving && rank-- == 0) return &each;
        }
        return nullptr;
    }

    detail::lean_vector<entry> entries_;
};

RAFTKIT_NAMESPACE_END
