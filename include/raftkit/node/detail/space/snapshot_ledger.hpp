#pragma once
// Adds up the snapshot sizes of the Raft groups that share a disk, and forecasts whether their next
// snapshots will fit. A host has one ledger for all of its groups, and a single node has its own.
//
// Groups that are short of space save one at a time, so the disk needs space for a second copy of
// the largest snapshot only, and for the entries that all groups have applied since their last one.
//
// Invariant: the totals are the sums of the shares that the groups hold. Event loop only.

#include <algorithm>

#include <raftkit/base/assert.hpp>
#include <raftkit/base/detail/lean_vector.hpp>
#include <raftkit/base/instant.hpp>

RAFTKIT_NAMESPACE_BEGIN
namespace detail {

/// The use that one group, or all groups together, make of a disk.
struct disk_share {
    u64 stored = 0;      ///< The newest snapshot, without the files that a save would link.
    u64 growth = 0;      ///< The entries after it. A follower counts only committed ones.
    u64 written = 0;     ///< The part of the next snapshot that a running save has written.
    u64 releasable = 0;  ///< The older snapshots, and the entries that the newest one covers.
    u64 linked = 0;      ///< The files of the state machine that a save would link.
    friend bool operator==(const disk_share&, const disk_share&) = default;
};

class snapshot_ledger {
public:
    /// Replaces the share that a group holds. A group that closes passes an empty share.
    void replace(disk_share& held, const disk_share& next) {
        if (held.stored != next.stored) {
            if (held.stored != 0)
                sizes_.erase(std::find(sizes_.begin(), sizes_.end(), held.stored));
            if (next.stored != 0) sizes_.push_back(next.stored);
            largest_ = sizes_.empty() ? 0 : *std::max_element(sizes_.begin(), sizes_.end());
        }
        RAFTKIT_ASSERT(total_.stored >= held.stored && total_.growth >= held.growth);
        total_.stored += next.stored - held.stored;
        total_.growth += next.growth - held.growth;
        total_.written += next.written - held.written;
        total_.releasable += next.releasable - held.releasable;
        total_.linked += next.linked - held.linked;
        held = next;
    }
    const disk_share& total() const noexcept { return total_; }
    /// Returns the largest `stored` of any group.
    u64 largest() const noexcept { return largest_; }
    /// Returns the free space that the next snapshot needs.
    u64 needed_bytes() const noexcept { return largest_ + total_.growth; }

    /// Records the free space of the store. Returns true if is_low() has changed. The verdict
    /// counts the space that the groups could release, so it does not vary between two saves.
    bool on_measured(u64 free_bytes, instant now) noexcept {
        const u64 available =
            std::min(free_bytes, u64{1} << 60) + total_.growth + total_.written + total_.releasable;
        // A state in linked files needs space for a compaction instead, which engines limit.
        const u64 copy = largest_ + std::min(total_.linked, u64{2} << 30);
        const u64 headroom = (total_.stored + total_.linked + copy) / (is_low_ ? 2 : 3);
        const bool seems_low = available < copy + headroom;
        // The shares of a host's other groups may be a second old, so good news is checked twice.
        // A compaction doubles linked files until the next save, so their shortage must last too.
        const duration delay = seconds(is_low_ ? 2 : total_.linked != 0 ? 10 : 0);
        changes_at_ = seems_low != is_low_ ? earliest(changes_at_, now + delay) : never;
        if (now < changes_at_) {
            measure_at = earliest(measure_at, changes_at_);
            return false;
        }
        is_low_ = seems_low;
        changes_at_ = never;
        return true;
    }
    /// Returns true if the next snapshot will not fit once the states have grown by a third. That
    /// lasts until they could grow by half.
    bool is_low() const noexcept { return is_low_; }

    /// When the next periodic measurement is due. The first group that notices it measures.
    instant measure_at{};
    /// The latest verdict of any group of a host: only commands that free space still fit.
    bool is_at_margin = false;
    /// Until then, a command of some group waits for the space that any save may free.
    instant awaited_until{};

private:
    disk_share total_;
    lean_vector<u64> sizes_;  // The `stored` of each group that has a snapshot.
    u64 largest_ = 0;
    bool is_low_ = false;
    instant changes_at_ = never;
};

}  // namespace detail
RAFTKIT_NAMESPACE_END
