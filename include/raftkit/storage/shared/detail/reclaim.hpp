#pragma once
// Frees the oldest part of the shared log. Reclaim copies the live data of the oldest extent to the
// end of the log, which makes that extent dead, and then compacts the inner storage. It needs no
// help from a group, so it also works for closed groups and for groups that never compact.

#include <raftkit/base/detail/fault_class.hpp>
#include <raftkit/storage/shared/detail/inner_storage.hpp>
#include <raftkit/storage/shared/detail/open_group.hpp>
#include <raftkit/storage/shared/detail/space.hpp>
#include <raftkit/storage/shared/detail/writer.hpp>

RAFTKIT_NAMESPACE_BEGIN
namespace detail::shared_disk {

// The log may be this many times larger than its live bytes. Reclaim then copies at most a third of
// the bytes that it frees, which limits the write amplification to 1.5.
inline constexpr u64 space_factor = 3;

class reclaimer {
public:
    reclaimer(log_state& log, inner_storage& inner, space_meter& space) noexcept
        : log_(&log), inner_(&inner), space_(&space) {}

    // Notes that a group has written the newest record.
    void on_group_write() noexcept { group_writes_through_ = log_->last(); }
    // Notes that the inner storage has no space for `bytes`.
    void on_disk_full(u64 bytes) noexcept { rejected_bytes_ = std::max<u64>(bytes, 1); }
    // Notes that a group has discarded entries. On a full disk their space is freed at once,
    // without waiting for the next write to be rejected.
    void on_entries_discarded() noexcept {
        check_space_at_ = {};
        space_->invalidate();  // The group has just saved a snapshot.
        if (rejected_bytes_ == 0 && !inner_->ready_for(half_segment()))
            on_disk_full(half_segment());
    }
    // Notes that snapshots are short of space. That starts a pass if most of the log is dead.
    void on_snapshot_shortage() noexcept {
        if (extents().bytes() > 2 * extents().live_bytes()) full_through_ = log_->last();
    }
    // Makes reclaim continue until the record `sequence` has left the log.
    void on_corruption(u64 sequence) noexcept {
        if (sequence > extents().base()) extents().containing(sequence).full = true;
        corrupt_through_ = std::max(corrupt_through_, sequence);
    }

    // Drops the dead extents. Returns true if the caller should now call compact().
    bool drop_dead() noexcept {
        if (rejected_bytes_ != 0 && inner_->ready_for(rejected_bytes_)) rejected_bytes_ = 0;
        if (rejected_bytes_ != 0) full_through_ = log_->last();
        const bool is_urgent = extents().base() < full_through_;
        dropped_bytes_ += extents().drop_dead(log_->durable);
        // Each compaction costs an fsync, so the dropped extents are collected for a while.
        return dropped_bytes_ != 0 &&
               (dropped_bytes_ >= bytes_min() / 8 || is_urgent || has_passed_corruption());
    }
    void compact() noexcept {
        inner_->compact(extents().base(), has_passed_corruption());
        if (has_passed_corruption()) corrupt_through_ = 0;
        dropped_bytes_ = 0;
        ++log_->counters.compactions;
    }

    // Returns the records that reclaim must read next. `first` is 0 if there are none.
    load_request next_read(instant now);
    // Copies the live data of `records`, the result of next_read().
    void on_read(const std::vector<run>& records);
    // Handles a read from `sequence` on that failed with `why`. Returns true if the live data of
    // that record is now copied or marked as lost, and false if the read must be retried or fail.
    bool on_failed_read(u64 sequence, const error& why);
    // Skips the corrupt record at which the last read has started. Its entries will be lost.
    void skip_record() noexcept { ++next_; }
    // Returns whether reclaim can still shrink the log. Otherwise only its own records remain.
    bool can_progress() const noexcept {
        return std::max(next_, log_->contents.extents.base() + 1) <= group_writes_through_;
    }
    // Returns whether new entries would take the space that snapshots and copies need.
    bool needs_remaining_space() const noexcept {
        const extent_table& all = log_->contents.extents;
        const u64 dead = all.bytes() - std::min(all.bytes(), all.live_bytes());
        return all.bytes() + dead / 2 > space_->reclaimable_capacity() && dead >= half_segment() &&
               can_progress();
    }
    // Returns whether the next copies are needed, but do not fit.
    bool is_blocked() const noexcept { return is_blocked_; }
    // Returns whether the disk has no space for reclaim's copies, or even for small entries.
    bool is_out_of_space() const noexcept {
        const u64 small = std::min<u64>(rejected_bytes_, log_->options.read_bytes);
        return is_blocked_ || (small != 0 && !inner_->ready_for(small));
    }

private:
    u64 half_segment() const noexcept { return space_->segment_bytes() / 2; }
    u64 bytes_min() const noexcept {
        return std::min(log_->options.reclaim_bytes_min, space_->capacity() / 4);
    }
    extent_table& extents() noexcept { return log_->contents.extents; }
    bool has_passed_corruption() noexcept {
        return corrupt_through_ != 0 && extents().base() >= corrupt_through_;
    }
    bool is_needed(const extent& oldest, u64 log_bytes) noexcept;
    bool has_space_for_copies(const extent& oldest, instant now) noexcept;
    void copy_if_live(u64 sequence, byte_span bytes);
    void rewrite_state(group_state& group);
    void write(const group_record& record, group_state& group);
    void give_up(extent corrupt);

    log_state* log_;
    inner_storage* inner_;
    space_meter* space_;
    u64 next_ = 0;  // The records before this number have no live data, unless they are corrupt.
    u64 group_writes_through_ = 0;
    u64 corrupt_through_ = 0;
    u64 has_space_through_ = 0;
    bool is_blocked_ = false;
    instant check_space_at_;
    u64 full_through_ = 0;    // The last record when the disk was last full.
    u64 rejected_bytes_ = 0;  // Not 0 while the disk is full.
    u64 dropped_bytes_ = 0;   // The size of the extents that the inner storage still keeps.
};

inline bool reclaimer::is_needed(const extent& oldest, u64 log_bytes) noexcept {
    if (oldest.first <= corrupt_through_) return true;
    // Copying its own copies again would never end if they alone exceeded the limits.
    if (oldest.first > group_writes_through_) return false;
    const u64 live = extents().live_bytes();
    // A full disk starts a whole pass. If reclaim stopped as soon as one write fits, new entries
    // would take the space that it needs to reach the dead records.
    const bool was_full = oldest.first <= full_through_;
    const u64 dead = log_bytes - std::min(log_bytes, live);
    const bool exceeds_remaining_space = log_bytes + dead > space_->reclaimable_capacity();
    if ((was_full || exceeds_remaining_space) && dead >= half_segment()) return true;
    return log_bytes > std::max(bytes_min(), space_factor * live);
}

// The copies free no space until the whole oldest segment is dead. If they used up the wal's
// reserve before that, no group could vote or compact its log. Reclaim therefore starts on a
// segment's worth of records only if all of their copies fit, with a margin for votes. It repeats
// the check before each read, because snapshots take free space at the same time.
inline bool reclaimer::has_space_for_copies(const extent& oldest, instant now) noexcept {
    const bool has_started = oldest.first <= has_space_through_;
    if (now < check_space_at_) return false;
    const u64 last = has_started ? has_space_through_ : log_->last();
    const extent next = extents().covering(oldest.first, last, space_->segment_bytes());
    is_blocked_ = !space_->fits_copies(next.live_bytes + next.live_bytes / 32, oldest.live_bytes);
    if (is_blocked_) {
        check_space_at_ = now + milliseconds(100);  // Each check queries the file system.
        return false;
    }
    has_space_through_ = next.last;
    return true;
}

inline load_request reclaimer::next_read(instant now) {
    while (!log_->failure) {
        u64 dead_bytes = 0;
        extent* const oldest = extents().oldest_live(dead_bytes);
        if (oldest == nullptr || !is_needed(*oldest, extents().bytes() - dead_bytes)) {
            is_blocked_ = false;
            break;
        }
        if (!has_space_for_copies(*oldest, now)) break;
        oldest->full = true;
        if (oldest->last > log_->durable) break;
        next_ = std::max(next_, oldest->first);
        if (next_ <= oldest->last)
            return {{}, {next_}, {oldest->last}, 2 * log_->options.read_bytes};
        give_up(*oldest);
    }
    return {};
}

inline void reclaimer::on_read(const std::vector<run>& records) {
    for (const run& each : records) {
        for (const entry_view entry : each.view()) copy_if_live(entry.at.index.value, entry.body);
        next_ = each.view().last().value + 1;
    }
}

// A load of the wal fails for up to 64 KiB after a corrupt frame. Reading the files directly blocks
// the event loop once, but it saves the entries of the groups that the corruption did not hit.
inline bool reclaimer::on_failed_read(u64 sequence, const error& why) {
    if (sequence <= extents().base()) return true;
    if (!has_bad_bytes(why)) return false;
    extents().containing(sequence).full = true;
    const extent corrupt = extents().containing(sequence);
    const auto copy = [](void* self, u64 number, byte_span record) {
        static_cast<reclaimer*>(self)->copy_if_live(number, record);
    };
    // The commit that completes the extent wakes the loop, which then repeats the read.
    if (corrupt.last > log_->durable) return true;
    on_corruption(corrupt.last);
    if (inner_->rescue(corrupt.first, corrupt.last, {this, copy})) return false;
    give_up(corrupt);
    return true;
}

// The group may have truncated or compacted its log during the read. The index is therefore
// consulted only now, when the copy gets its place among the group's other records.
inline void reclaimer::copy_if_live(u64 sequence, byte_span bytes) {
    const result<group_record> original = decode_record(bytes);
    group_state* const group = original ? log_->contents.find(original->group) : nullptr;
    if (group == nullptr) return;
    if (group->state_sequence == sequence) rewrite_state(*group);
    if (original->count == 0) return;
    const location* const live = group->index.find_from(original->first);
    if (live == nullptr || live->sequence != sequence) return;
    group_record copy = group->header(record_kind::copy);
    copy.first = live->first;
    copy.count = live->count;
    copy.body = entries_of(*original, copy.first, copy.count);
    write(copy, *group);
}

// The new record has the current term and vote, so it supersedes every older record of the group.
inline void reclaimer::rewrite_state(group_state& group) {
    if (!group.stored) return write(group.header(record_kind::remove), group);
    const std::vector<std::byte> state = encode_state(group.meta);
    group_record record = group.header(record_kind::state);
    record.state = state;
    write(record, group);
}

inline void reclaimer::write(const group_record& record, group_state& group) {
    ++log_->counters.copied_records;
    log_->counters.copied_bytes += record_header_bytes + record.bytes();
    log_->write(record, &group);
}

// Makes an extent dead although some of its live records are unreadable. The state of a group is
// rewritten from memory, but its entries are lost.
inline void reclaimer::give_up(extent corrupt) {
    for (auto& [id, group] : log_->contents.groups) {
        if (corrupt.first <= group.state_sequence && group.state_sequence <= corrupt.last)
            rewrite_state(group);
        const u64 entries = group.index.entries();
        const auto [first, last] = group.index.lose(corrupt);
        log_->counters.lost_entries += entries - group.index.entries();
        open_group* const open = group.adopted;
        if (!first || open == nullptr) continue;
        open->lost_first = open->lost_first ? std::min(open->lost_first, first) : first;
        open->lost_last = std::max(open->lost_last, last);
        open->port.wake();
    }
}

}  // namespace detail::shared_disk
RAFTKIT_NAMESPACE_END
