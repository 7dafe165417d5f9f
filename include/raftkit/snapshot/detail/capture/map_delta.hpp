#pragma once
// What differs between two captures of a persistent_map. Subtrees that both refer to are passed
// over on the way down, records that both refer to without a look at their bytes: it costs what was
// changed since, not what there is.
//
//   before ─▶ fork ─┬─▶ shard A ◀─┬─ fork' ◀─ now        A: skipped
//                   └─▶ shard B   └─▶ shard B'            B, B': slot by slot, both by hash

#include <algorithm>

#include <raftkit/snapshot/detail/capture/shard_tree.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace detail {

struct map_change {
    const map_record* record = nullptr;  // null: there is none left
    bool erased = false;                 // then it is the one that was there before
};

class map_difference {
public:
    map_difference() noexcept = default;
    // Requires: both trees stay while it is used. Null: an empty map.
    map_difference(map_node* before, map_node* now) noexcept : before_(before), now_(now) {}

    // Every key at most once, in the order of their hashes.
    map_change next() noexcept;

private:
    struct slot_range {
        const map_slot* first = nullptr;
        const map_slot* at = nullptr;
        const map_slot* end = nullptr;
    };

    static slot_range slots_in(const map_range& of, u64 from, u64 end) noexcept;
    static bool same_value(const map_record& a, const map_record& b) noexcept {
        return a.value_bytes == b.value_bytes &&
               (a.value_bytes == 0 ||
                std::memcmp(a.value().data(), b.value().data(), a.value_bytes) == 0);
    }
    u64 shared_until(u64 hash) const noexcept;
    bool next_range() noexcept;

    map_node *before_ = nullptr, *now_ = nullptr;
    u64 hash_ = 0;         // what is below it was looked at
    slot_range was_, is_;  // of one range of hashes
};

inline map_difference::slot_range map_difference::slots_in(const map_range& of, u64 from,
                                                           u64 end) noexcept {
    if (of.shard == nullptr) return {};
    const std::vector<map_slot>& all = of.shard->entries;
    const map_slot* const first = all.data() + of.shard->place(from, of.level);
    const std::size_t behind = end < of.end ? of.shard->place(end, of.level) : all.size();
    return {first, first, all.data() + behind};
}

// The end of the hashes around this one that both trees keep in one and the same node; the hash
// itself if there is no such node.
inline u64 map_difference::shared_until(u64 hash) const noexcept {
    map_node *before = before_, *now = now_;
    u64 size = map_hash_end;
    for (u32 level = 0; before != now; ++level) {
        if (before == nullptr || now == nullptr || before->is_shard || now->is_shard) return hash;
        size >>= map_fork_bits;
        before = as_fork(*before).below[map_branch(hash, level)];
        now = as_fork(*now).below[map_branch(hash, level)];
    }
    return (hash / size + 1) * size;
}

inline bool map_difference::next_range() noexcept {
    while (hash_ < map_hash_end) {
        const u64 shared = shared_until(hash_);
        if (shared != hash_) {
            hash_ = shared;
            continue;
        }
        const map_range was = shard_of(before_, hash_), is = shard_of(now_, hash_);
        const u64 end = std::min(was.end, is.end);
        was_ = slots_in(was, hash_, end);
        is_ = slots_in(is, hash_, end);
        hash_ = end;
        return true;
    }
    return false;
}

// Slots of one hash are in any order: what is there now comes first, and is looked for among those
// of that hash that were there before; then the other way round.
inline map_change map_difference::next() noexcept {
    const auto same_key = [](const map_slot& a, const map_slot& b) {
        return a.hash == b.hash && a.record->key() == b.record->key();
    };
    for (;;) {
        const bool was = was_.at != was_.end, is = is_.at != is_.end;
        if (!was && !is) {
            if (!next_range()) return {};
        } else if (was && is && was_.at->record == is_.at->record) {
            ++was_.at;
            ++is_.at;
        } else if (is && (!was || is_.at->hash <= was_.at->hash)) {
            const map_slot& slot = *is_.at++;
            const map_slot* old = was_.at;
            while (old != was_.end && old->hash == slot.hash && !same_key(*old, slot)) ++old;
            const bool known = old != was_.end && old->hash == slot.hash;
            if (!known || !same_value(*old->record, *slot.record)) return {slot.record, false};
        } else {
            const map_slot& slot = *was_.at++;
            const map_slot* fresh = is_.at;
            while (fresh != is_.first && fresh[-1].hash == slot.hash && !same_key(fresh[-1], slot))
                --fresh;
            if (fresh == is_.first || fresh[-1].hash != slot.hash) return {slot.record, true};
        }
    }
}

}  // namespace detail

RAFTKIT_NAMESPACE_END
