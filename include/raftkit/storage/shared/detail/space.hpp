#pragma once
// Measures how large the shared log may grow on its disk. The budget and reclaim derive their
// limits from this *capacity*, which shrinks as snapshots and other files take more of the disk.
//
//   capacity = records + (free space + the wal's prepared files - two segments) / 2
//
// The two segments are reserved for votes, for reclaim's copies and for snapshots. Only half of the
// rest counts, because padding and the unused ends of segments can double the size of a record.

#include <raftkit/storage/shared/detail/inner_storage.hpp>
#include <raftkit/storage/shared/detail/writer.hpp>
#include <raftkit/storage/wal/segment.hpp>

RAFTKIT_NAMESPACE_BEGIN
namespace detail::shared_disk {

// Stands for a size without a limit. It is low enough to keep the arithmetic from overflowing.
inline constexpr u64 unlimited_bytes = u64{1} << 60;

class space_meter {
public:
    space_meter(const log_state& log, inner_storage& inner) noexcept : log_(&log), inner_(&inner) {}

    // Must be called after the replay. `segment_bytes` is 0 if the size of a file is unknown.
    void start(u64 segment_bytes) noexcept {
        segment_bytes_ = segment_bytes != 0 ? segment_bytes : log_->options.reclaim_bytes_min / 4;
        // If live entries have filled the disk, only snapshots can free it, so they get even the
        // last spare. A running log keeps that spare for votes, because the application that is
        // filling the disk would take its space.
        measure(log_->contents.extents.live_bytes() >= segment_bytes_ ? 0 : 1);
    }
    // Repeats the measurement if it is old, or if the log has gained or lost a file.
    void update(instant now) noexcept {
        if (!is_ample_ || now >= measure_at_) snapshot_space_.reset();
        if (now < measure_at_ && file_bytes_ == log_->counters.file_bytes) return;
        file_bytes_ = log_->counters.file_bytes;
        measure_at_ = now + milliseconds(100);
        // A commit that is larger than a segment cannot use a spare, and votes wait behind it.
        measure(exceeds_segment(log_->writer.pending_bytes()) ? 0 : 1);
    }
    // Makes the next update() repeat the measurement.
    void invalidate() noexcept { measure_at_ = {}; }

    // Returns the bytes that the log leaves to snapshots. All groups share one measurement per
    // event-loop iteration, or per period of update() while the disk has ample space.
    u64 snapshot_space(u64 wanted) noexcept {
        if (!snapshot_space_) snapshot_space_ = inner_->snapshot_space(wanted);
        is_ample_ = *snapshot_space_ / 2 > wanted + (u64{1} << 29);
        return *snapshot_space_ - std::min(*snapshot_space_, log_->writer.queued_bytes());
    }
    u64 segment_bytes() const noexcept { return segment_bytes_; }
    u64 capacity() const noexcept { return capacity_; }
    // Returns the capacity that remains for records, dead or live, if reclaim must still be able to
    // copy the largest extent.
    u64 reclaimable_capacity() const noexcept { return capacity_ - copy_reserve_; }
    // Returns the size of the largest batch that reclaim could still copy if it were added to
    // `live_bytes`.
    u64 batch_bytes_max(u64 live_bytes) const noexcept {
        return std::max(segment_bytes_, capacity_ / 2 - std::min(capacity_ / 2, live_bytes));
    }
    // Returns whether copies of `bytes` fit. Unlike entries, they may use the wal's last spare, but
    // they leave a part of the free space to snapshots. `commit_bytes` of them go into the next
    // commit, which may need a new file and then gets the space of all spares but one. Queries the
    // file system.
    bool fits_copies(u64 bytes, u64 commit_bytes) noexcept {
        const std::optional<disk_space> space = inner_->space();
        if (!space) return true;
        // A commit that waits for space would hold up the compactions that could free it.
        const bool needs_file = exceeds_segment(commit_bytes) || commit_bytes > space->prepared;
        const u64 file_bytes =
            commit_bytes + log_->writer.pending_bytes() + 4 * wal_disk::page_bytes;
        if (needs_file && file_bytes > space->free) {
            inner_->release_spares(1);
            return false;
        }
        return bytes + std::min(space->free, segment_bytes_) / 2 <= unused_bytes(*space);
    }

private:
    void measure(u32 spares_kept) noexcept {
        const std::optional<disk_space> space = inner_->space();
        if (!space) return;
        if (space->free < segment_bytes_ / 2) inner_->release_spares(spares_kept);
        const u64 total = log_->contents.extents.bytes() + unused_bytes(*space) / 2;
        capacity_ = std::max(total, 2 * segment_bytes_) - segment_bytes_;
        const u64 largest = log_->contents.extents.largest_live_bytes();
        copy_reserve_ = exceeds_segment(largest) ? std::min(largest, capacity_) : 0;
    }
    bool exceeds_segment(u64 bytes) const noexcept {
        return bytes > wal_disk::frame_room(segment_bytes_);
    }
    u64 unused_bytes(const disk_space& space) const noexcept {
        const u64 bytes = std::min(space.free, unlimited_bytes) + space.prepared;
        return bytes - std::min(bytes, log_->writer.pending_bytes());
    }

    const log_state* log_;
    inner_storage* inner_;
    u64 segment_bytes_ = 0;
    u64 capacity_ = unlimited_bytes;
    u64 copy_reserve_ = 0;
    u64 file_bytes_ = 0;  // The size of the files at the last measurement.
    instant measure_at_;
    std::optional<u64> snapshot_space_;
    bool is_ample_ = false;
};

}  // namespace detail::shared_disk
RAFTKIT_NAMESPACE_END
