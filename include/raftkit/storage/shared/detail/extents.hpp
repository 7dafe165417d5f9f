#pragma once
// Counts the total and the live bytes of the shared log in extents, which are ranges of consecutive
// records. Reclaim can thus drop a dead extent without reading it.

#include <algorithm>

#include <raftkit/base/ring.hpp>

RAFTKIT_NAMESPACE_BEGIN
namespace detail::shared_disk {

struct extent {
    u64 first = 0, last = 0;  // Sequence numbers.
    u64 bytes = 0, live_bytes = 0;
    // The newest record that added to the extent or superseded a part of it. A restart may need the
    // extent until that record is durable.
    u64 changed_by = 0;
    bool full = false;  // Later records belong to the next extent.
};

class extent_table {
public:
    explicit extent_table(u64 extent_bytes) noexcept : extent_bytes_(extent_bytes) {}

    // Lowers the size of the extents that are added from now on.
    void limit_extent_bytes(u64 bytes) noexcept { extent_bytes_ = std::min(extent_bytes_, bytes); }
    // Declares that the first record of the log follows the sequence number `base`.
    void start_after(u64 base) noexcept { base_ = last_ = base; }
    // Counts the record that follows last(), as dead.
    void add_record(u64 bytes) {
        ++last_;
        if (extents_.empty() || extents_.back().full) extents_.push_back({last_});
        extent& newest = extents_.back();
        newest.last = newest.changed_by = last_;
        newest.bytes += bytes;
        newest.full = newest.bytes >= extent_bytes_;
        bytes_ += bytes;
    }
    void add_live(u64 sequence, u64 bytes) noexcept {
        containing(sequence).live_bytes += bytes;
        live_bytes_ += bytes;
    }
    void remove_live(u64 sequence, u64 bytes) noexcept {
        extent& owner = containing(sequence);
        RAFTKIT_ASSERT(owner.live_bytes >= bytes);
        owner.live_bytes -= bytes;
        owner.changed_by = last_;
        live_bytes_ -= bytes;
    }

    // Drops the oldest extents that a restart would not need, and returns their size.
    u64 drop_dead(u64 durable) noexcept {
        const u64 before = bytes_;
        while (!extents_.empty()) {
            const extent& oldest = extents_.front();
            if (!oldest.full || oldest.live_bytes != 0) break;
            // On a full disk, a compaction of the wal overtakes the writes that were queued
            // earlier.
            if (oldest.changed_by > durable) break;
            base_ = oldest.last;
            bytes_ -= oldest.bytes;
            extents_.pop_front();
        }
        return before - bytes_;
    }

    // Returns the oldest extent with live bytes, or null. Adds the size of all older extents to
    // `skipped_bytes`.
    extent* oldest_live(u64& skipped_bytes) noexcept {
        for (u64 at = extents_.first(); at != extents_.end(); ++at) {
            if (extents_[at].live_bytes != 0) return &extents_[at];
            skipped_bytes += extents_[at].bytes;
        }
        return nullptr;
    }
    // Returns the union of the extents that cover `bytes` bytes from the record `first` on, without
    // those that start after the record `last`.
    extent covering(u64 first, u64 last, u64 bytes) const noexcept {
        extent all{first};
        for (u64 at = extents_.first(); at != extents_.end() && all.bytes < bytes; ++at) {
            if (extents_[at].last < first) continue;
            if (extents_[at].first > last) break;
            all.last = extents_[at].last;
            all.bytes += extents_[at].bytes;
            all.live_bytes += extents_[at].live_bytes;
        }
        return all;
    }
    // Returns the live bytes of the extent that has the most.
    u64 largest_live_bytes() const noexcept {
        u64 largest = 0;
        for (u64 at = extents_.first(); at != extents_.end(); ++at)
            largest = std::max(largest, extents_[at].live_bytes);
        return largest;
    }
    // Requires: base() < sequence <= last().
    extent& containing(u64 sequence) noexcept {
        RAFTKIT_ASSERT(base_ < sequence && sequence <= last_);
        if (sequence >= extents_.back().first) return extents_.back();
        u64 low = extents_.first(), high = extents_.end();
        while (high - low > 1) {
            const u64 middle = low + (high - low) / 2;
            (extents_[middle].first <= sequence ? low : high) = middle;
        }
        return extents_[low];
    }

    u64 base() const noexcept { return base_; }
    u64 last() const noexcept { return last_; }
    u64 bytes() const noexcept { return bytes_; }
    u64 live_bytes() const noexcept { return live_bytes_; }

private:
    u64 extent_bytes_;
    ring<extent> extents_;
    u64 base_ = 0, last_ = 0, bytes_ = 0, live_bytes_ = 0;
};

}  // namespace detail::shared_disk
RAFTKIT_NAMESPACE_END
