#pragma once
// Decides what a node does when its log is short of space: which entries still fit, whether the
// node must save a snapshot, and how far it must compact. Its base class decides whether the node
// may lead. log_admission reports the rejections, and snapshot_reserve the measurements.
//
//   Shortage                              Way out
//   The storage has rejected an append.   Save, and compact beyond the policy's wishes.
//   The next snapshot needs the space.    Save early, and reject commands until the log shrinks.
//   The state has outgrown the disk.      Admit only the commands that free space.
//   The state machine is low on space.    Admit only the commands that free space.
//   It has then compacted its files.      Save again, and remove the older snapshots.
//   Its compaction of deletes is late.    As a follower, reject entries after about 2 MiB.
//   The state machine lacks space.        Reject commands, save, and compact as for a full log.
//   It still does after five seconds.     Remove the older snapshots that link its files.
//   A host's log exceeds its budget.      Save, and compact all that was applied at that time.
//   A leader's shortage lasts a second.   Give up leadership until the rejected command would fit.
//
// A node that is short of space gives up these things, in this order:
//
//   1. surplus spare segments, and older snapshots that the log no longer reaches
//   2. quarantined snapshots that an intact one supersedes
//   3. the entries that lagging followers need
//   4. the fallback snapshot, together with its entries
//   5. the entries that a snapshot transfer holds, and then the outdated snapshot of that transfer
//   6. ordinary commands
//
// Invariant: the way out never waits for an entry that the shortage rejects. The entries that a
// snapshot, a new leader or a replacement disk depends on may use a reserve.
//
// The class does no I/O. Each parameter `fits` is a function that returns whether the log has space
// for a number of bytes. Event loop only.

#include <algorithm>
#include <optional>
#include <utility>

#include <raftkit/base/prng.hpp>
#include <raftkit/node/detail/space/save_delay.hpp>
#include <raftkit/node/detail/space/snapshot_ledger.hpp>
#include <raftkit/node/detail/space/space_rejections.hpp>
#include <raftkit/node/options.hpp>
#include <raftkit/node/readiness.hpp>
#include <raftkit/snapshot/bounds.hpp>

RAFTKIT_NAMESPACE_BEGIN
namespace detail {

/// The classes of entries that differ in the space that they may use.
enum class entry_class : u8 {
    ordinary,
    membership,         ///< It lets an operator replace a disk that is too small.
    precedes_snapshot,  ///< No snapshot can be saved until this entry has been applied.
    essential           ///< A leader's first entry, or the small one that ends a replace_state().
};
/// The space that ordinary entries leave free.
enum class log_reserve : u8 {
    none,
    next_snapshot,  ///< The space that is kept for the next snapshot.
    beyond_budget,  ///< Any space on the disk, even beyond the budget of a host's log.
    votes           ///< Also the space that the log keeps for terms and votes.
};

inline constexpr u64 commit_padding_max = 512;  // A commit is padded to a whole sector.

/// The first index of the log, the applied index and the index of the newest snapshot.
struct log_extent {
    index_t first, applied, snapshot;
};
/// The sizes from which the space for the next snapshot is estimated.
struct snapshot_forecast {
    disk_share own;            ///< The share of this group.
    disk_share all = own;      ///< The shares of all groups on the disk, including this one.
    u64 largest = own.stored;  ///< The largest snapshot of any of those groups.
    u64 padding = 0;           ///< The most that the log may have added to this group's `growth`.
    bool may_shrink = false;   ///< A new snapshot would cover more of the log.
    snapshot_ledger* host = nullptr;  ///< The ledger of the host, or null for a single node.
    bool is_just_saved = false;       ///< The removals after the last save may still be running.
    bool is_giving_up_older = false;  ///< A new shortage may still remove an older snapshot.
    u64 superseded = 0;               ///< The bytes that the removals after the last save free.

    /// Returns the free space beyond the reserve that the log needs during the rest of a save. The
    /// headroom falls from 5/8 to 1/8 of `all.growth` as the save proceeds.
    u64 headroom_for_save() const noexcept {
        const u64 total = std::max<u64>(largest, 1), unsaved = total - std::min(total, all.written);
        return all.growth / 8 + static_cast<u64>(detail_u128{all.growth / 2} * unsaved / total);
    }
};

class log_space : public space_rejections {
public:
    using space_rejections::space_rejections;

    // ---- Rejections ----

    /// Records that the log had no space for `bytes`, which a snapshot may change.
    void on_append_rejected(u64 bytes) noexcept {
        largest_rejected_ = std::max(largest_rejected_, bytes);
        has_new_rejection_ = true;
    }
    /// Returns true once after each call of on_append_rejected().
    bool take_new_rejection() noexcept { return std::exchange(has_new_rejection_, false); }
    /// The announcement of this follower's leader, as in core::about.
    struct leader_report {
        bool is_full = false, awaits_space = false;
    };
    void set_leader(leader_report announced) noexcept { leader_ = announced; }
    /// Returns true if the node reports the health `no_space`.
    bool lacks_space() const noexcept {
        return has_rejected_within(node_readiness::lag_max) || snapshot_needs_space();
    }

    /// Records whether a durable state machine lacks disk space or file descriptors. If it only
    /// `is_low`, it needs the remaining space for deletes and for the compaction after them.
    void set_state_shortage(const error& why, bool is_low = false) noexcept {
        has_state_shortage_ = why || is_low;
        is_state_exhausted_ = bool(why);
        is_state_low_ = is_low;
        const bool lacks_disk = why.code == errc::no_space || is_low;
        remove_at_ = lacks_disk ? earliest(remove_at_, now_ + removal_delay) : never;
    }
    /// Records that the state machine has replaced files, which only new snapshots can release.
    void on_state_compacted() noexcept { has_state_compacted_ = true; }
    bool take_state_compaction() noexcept { return std::exchange(has_state_compacted_, false); }
    /// Returns true once per `removal_delay` for as long as the state machine lacks disk space.
    bool take_snapshot_removal() noexcept {
        if (now_ < remove_at_) return false;
        remove_at_ = now_ + removal_delay;
        return true;
    }
    bool has_state_shortage() const noexcept { return has_state_shortage_; }

    // ---- The reserve for the next snapshot ----

    /// Compares the free space with the reserve, which is 9/8 of the newest snapshot plus the
    /// entries after it. A save is due once those entries would not fit again beside the reserve.
    /// The log may grow by an eighth of the snapshot first, so that saves are not too frequent. It
    /// never grows into the last sixteenth, which remains for the commands that free space. On a
    /// host, the reserve is the largest snapshot, plus those fractions and entries of all groups.
    void compare_reserve(const snapshot_forecast& next, auto fits) noexcept {
        const auto unwritten = [&](u64 bytes) { return bytes - std::min(bytes, next.all.written); };
        const u64 needed =
            next.largest + next.all.growth + (next.largest != 0 ? urgent_free_bytes() : 0);
        const u64 reserve = needed + next.all.stored / 8;
        const u64 grown = next.own.growth + next.padding;
        has_reserve_ = next.largest != 0;
        wanted_bytes_ = reserve + next.all.growth;
        margin_bytes_ = next.own.stored / 16;
        next_snapshot_bytes_ = unwritten(needed + next.largest / 128);
        is_short_ = !fits(wanted_bytes_);
        // Just after a save, the previous snapshot still takes space that is about to be freed.
        // Under load, that shortage would start the next save, and the node would save forever.
        // A new shortage also removes the older snapshot first, and the save waits for that while
        // the reserve still fits. Both waits continue after the removal, because a store may free
        // the space later.
        const u64 after_release = wanted_bytes_ - std::min(wanted_bytes_, next.own.releasable);
        awaits_release_ = is_short_ &&
                          (next.is_just_saved || (next.is_giving_up_older && fits(reserve))) &&
                          (awaits_release_ || fits(after_release));
        // The first commands after a save may rely on the removal of the previous snapshot. The
        // bytes freed so far count twice, so only real free space lets a node leave the margin.
        const auto will_fit = [&](u64 bytes) {
            return fits(unwritten(bytes - std::min(bytes, next.superseded)));
        };
        const u64 with_margin = needed + next.all.stored / 16;
        const bool lacks_margin =
            is_short_ && next.largest != 0 &&
            (is_at_margin() ? !fits(unwritten(with_margin))
                            : grown > next.own.stored / 64 && !will_fit(with_margin));
        // During a save, the measurement may not include all that has been written.
        is_at_margin_ = lacks_margin || (is_short_ && is_at_margin() && next.all.written != 0);
        const bool has_grown = is_short_ && next.may_shrink && grown > next.own.stored / 8 &&
                               next.all.growth + next.padding > next.all.stored / 8;
        is_low_ = has_grown || is_at_margin_;
        is_reached_ = has_grown && !will_fit(reserve);
        is_save_late_ = is_low_ && !will_fit(reserve + next.headroom_for_save());
        const u64 free_min = std::min(options_.snapshot_free_min, u64{1} << 60);
        is_disk_small_ = is_disk_small() && !fits(reserve + free_min);
        if (!is_short_) shares_disk_.reset();
        if (!is_at_margin_) delay_.reset_limit();
        host_ = next.host;
        if (host_ == nullptr) return;
        host_->is_at_margin = is_at_margin_;
        if (is_awaited()) host_->awaited_until = now_ + seconds(3);  // Idle groups poll rarely.
        shares_disk_ = true;  // A group whose store is on another disk has no share.
    }
    /// Gives up the reserve, because no snapshot can shrink the log now.
    void release_reserve() noexcept {
        is_short_ = is_low_ = is_reached_ = is_at_margin_ = awaits_release_ = has_reserve_ = false;
        host_ = nullptr;
    }
    /// Records the store's free space, if it is known. Returns true if that changes the decisions.
    bool on_store_measured(std::optional<u64> free, auto fits) noexcept {
        const bool shares = free && *free / 2 < wanted_bytes_ && may_share_disk(*free, fits);
        was_shared_ = shares;
        return std::exchange(shares_disk_, shares) != shares;
    }
    /// Returns true if a store with `free` bytes may be on the log's disk. Components do not
    /// identify their disks, so two disks are told apart by their free space. The tolerance covers
    /// the segment that the log leaves free, and writes since the measurement.
    static bool may_share_disk(u64 free, auto fits) noexcept {
        constexpr u64 tolerance = u64{1} << 30;
        return !fits(free + tolerance) && (free <= tolerance || fits(free - tolerance));
    }
    /// Records the start or the end of a save.
    void set_saving(bool is_saving) noexcept {
        is_saving_ = is_saving;
        allowance_awaits_save_ = false;
        delay_.reset_limit();
    }
    /// Returns the free space below which is_short() is true.
    u64 wanted_bytes() const noexcept { return wanted_bytes_; }
    /// Returns by how much the log may grow before compare_reserve() must be called again.
    u64 comparison_step() const noexcept { return std::max<u64>(wanted_bytes_ / 128, 16U << 10); }
    bool is_short() const noexcept { return is_short_; }
    /// Returns true if the node must free space, although it may still accept commands.
    bool must_free_reserve() const noexcept { return is_short_ && shares_disk_.value_or(false); }

    /// Returns true if only the margin is left, so that the leader must hold back its commands.
    bool is_outgrown() const noexcept {
        return is_state_low_ || (is_at_margin() && snapshot_needs_space());
    }
    /// Records whether this leader lacks a quorum of voters that are not outgrown.
    void set_quorum_full(bool is_full) noexcept { is_quorum_full_ = is_full; }
    bool is_quorum_full() const noexcept { return is_quorum_full_; }
    /// Returns true if only the entries that may use the reserve are admitted.
    bool rejects_commands() const noexcept { return is_quorum_full_ || snapshot_needs_space(); }

    // ---- Commands that may use the reserve ----

    /// Returns true if a follower may store `bytes` of entries in the margin. The leader has
    /// admitted them, perhaps because they free space. If the next snapshot would no longer fit,
    /// they need a leader that admits nothing else, and use the allowance.
    bool follower_may_use_margin(u64 bytes, auto fits) noexcept {
        if (is_state_exhausted_) return false;
        if (is_state_low_) return fits(2 * bytes);  // A save only links the state machine's files.
        if (!is_at_margin()) return false;
        if (!is_reached_ && fits(next_snapshot_bytes_ + 2 * bytes)) return true;
        return leader_.is_full && charge_allowance(bytes);
    }
    /// Charges `bytes` to the allowance of a follower that has yet to compact deleted keys, or
    /// returns false if it is used up. A leader that has compacted sooner would otherwise fill the
    /// space that this compaction needs. The uncommitted entries of a full leader are not counted,
    /// because they are meant to free space.
    bool take_state_growth(u64 bytes, bool is_committed) noexcept {
        if (!is_state_low_) return true;
        if (state_growth_ >= state_growth_max) return false;
        if (is_committed || !leader_.is_full) state_growth_ += bytes;
        return true;
    }
    /// Renews that allowance, because no compaction of deleted keys is pending.
    void renew_state_growth() noexcept { state_growth_ = 0; }
    /// Returns true if a command of `bytes` frees space or has an operator's grant, and may use the
    /// reserve. It must leave space for the next snapshot, unless `no_save_helps` now or did for an
    /// earlier command since the last save. The grant or an allowance is then its only limit.
    bool take_allowance(bool frees_space, u64 bytes, bool no_save_helps, auto fits) noexcept {
        const bool spares_snapshot = fits(next_snapshot_bytes_ + 2 * bytes);
        is_allowance_open_ |= no_save_helps && !spares_snapshot;
        if (is_state_exhausted_) return false;
        const bool has_grant = granted_bytes_ != 0 && now_ < granted_until_;
        if (frees_space && (spares_snapshot || (is_allowance_open_ && charge_allowance(bytes))))
            return true;
        if (has_grant && (spares_snapshot || is_allowance_open_)) {
            granted_bytes_ -= std::min(granted_bytes_, bytes);
            return true;
        }
        allowance_awaits_save_ |= frees_space || has_grant;
        return false;
    }
    /// Renews the allowance for the commands that free space, after a new snapshot.
    void renew_allowance() noexcept {
        freeing_bytes_ = 0;
        is_allowance_open_ = false;
    }
    /// Lets any commands use `bytes` of the reserve during the next hour, as an operator has asked.
    void grant_allowance(u64 bytes) noexcept {
        granted_bytes_ = bytes;
        granted_until_ = now_ + minutes(60);
    }

    // ---- A host's budget ----

    /// Records that a shared log or an install needs the space of applied entries. The log repeats
    /// the request until it has shrunk, so at most one request per second is followed. A group
    /// whose log rejects entries does not wait, because that would limit it to one batch a second.
    /// Returns false if the request is deferred.
    bool request_shrink(const log_extent& log, auto fits) noexcept {
        const bool can_start = !is_shrinking(log) && log.first <= log.applied;
        shrink_is_deferred_ = now_ < next_shrink_at_ && !(can_start && is_full(fits));
        if (shrink_is_deferred_) return false;
        next_shrink_at_ = now_ + seconds(1);
        if (!is_shrinking(log)) shrink_upto_ = log.applied;
        return true;
    }
    bool is_shrinking(const log_extent& log) const noexcept {
        return shrink_upto_ && log.first <= shrink_upto_;
    }
    /// Returns when a deferred request_shrink() would be followed, or a delayed save is due.
    instant deadline() const noexcept {
        const bool defers_shrink = shrink_is_deferred_ && now_ < next_shrink_at_;
        return earliest(defers_shrink ? next_shrink_at_ : never, delay_.deadline());
    }

    // ---- Does an entry fit? ----

    /// Returns true if ordinary entries must be rejected even though the storage has space. A
    /// save or a removal may delay the measurement of the store. Until then, a running save is
    /// protected, and the previous measurement holds.
    bool snapshot_needs_space() const noexcept {
        return has_state_shortage_ || ((is_reached_ || is_at_margin()) &&
                                       shares_disk_.value_or(is_saving_ || was_shared_));
    }
    /// Returns true if a batch of `bytes`, which the last comparison has not seen, would take the
    /// space of the next snapshot. Its entries need space in the log, and may enlarge the snapshot.
    bool batch_takes_reserve(u64 bytes, auto fits) const noexcept {
        return has_reserve_ && shares_disk_.value_or(true) &&
               !fits(next_snapshot_bytes_ + 2 * bytes);
    }
    /// Returns the reserve that an entry may use if the ordinary space is exhausted.
    static constexpr log_reserve reserve_for(entry_class kind) noexcept {
        switch (kind) {
            case entry_class::ordinary: return log_reserve::none;
            case entry_class::membership: return log_reserve::next_snapshot;
            case entry_class::precedes_snapshot: return log_reserve::beyond_budget;
            case entry_class::essential: return log_reserve::votes;
        }
        return log_reserve::none;
    }

    // ---- Must the node save? ----

    /// Returns true if the largest rejected append still does not fit, or the reserve is reached.
    bool is_full(auto fits) noexcept {
        if (largest_rejected_ != 0 && fits(largest_rejected_)) largest_rejected_ = 0;
        return largest_rejected_ != 0 || snapshot_needs_space();
    }
    /// Returns true if the log needs a snapshot. The newest one has the age `age`, and `growth`
    /// bytes have been applied since. A nearly full log may still accept small entries, which must
    /// not cause one snapshot each. The snapshot need not cover as much as a large rejected append,
    /// because compaction also releases older entries that share a segment with the covered ones.
    bool must_save(const log_extent& log, u64 growth, duration age, auto fits) noexcept {
        // A trickle of timers must not cause one save each, while no command waits for space.
        const bool can_wait = is_at_margin() && !is_reached_ && age < minutes(1) &&
                              growth < std::min(margin_bytes_ / 4, allowance_min) &&
                              !is_awaited() && (host_ == nullptr || now_ >= host_->awaited_until);
        // A state machine that is low on space causes a save after each compaction anyway.
        const bool was_just_saved = is_state_low_ && age < seconds(1);
        if (can_wait || was_just_saved || awaits_release_) return shrinking_needs_save(log);
        if (is_full(fits) &&
            (growth >= std::min<u64>(largest_rejected_, 64U << 10) || age >= minutes(1)))
            return true;
        // A leader may lack space for its next snapshot without being full, if its log has hardly
        // grown since the last one. It then rejects commands only because its followers are full.
        if (allowance_awaits_save_ && is_quorum_full_ && !snapshot_needs_space()) return true;
        return shrinking_needs_save(log) || reserve_needs_save();
    }
    /// Returns true if a save that must_save() has asked for should wait. At the margin, only
    /// deletes and timers are admitted. The last save took `save_time`.
    bool awaits_more_deletes(u64 growth, duration save_time) noexcept {
        return is_at_margin_ && snapshot_needs_space() && delay_.applies(growth, save_time, now_);
    }
    /// Returns true once when the delay of a save has ended.
    bool take_delayed_save() noexcept { return delay_.take_end(now_); }
    bool reserve_needs_save() const noexcept { return is_low_ && shares_disk_.value_or(false); }
    /// Decides whether the next save is urgent, which lets it use nearly all of the disk.
    void update_urgency(const log_extent& log, bool replaces_corrupt_entries) noexcept {
        is_urgent_ = replaces_corrupt_entries || shrinking_needs_save(log) || is_disk_small() ||
                     has_state_shortage_;
    }
    bool is_save_urgent() const noexcept { return is_urgent_; }
    /// Returns true if the log would reach the reserve before a save completes.
    bool is_save_late() const noexcept { return is_save_late_ && reserve_needs_save(); }
    /// Returns the space that a save must leave free. If only the save can free space, that is
    /// just enough for writing votes.
    u64 free_bytes_min(auto fits) const noexcept {
        constexpr u64 when_full = u64{4} << 20;
        const u64 usual = options_.snapshot_free_min;
        if (is_urgent_) return urgent_free_bytes();
        return usual > when_full && !fits(options_.command_bytes_max) ? when_full : usual;
    }

    // ---- How far must the node compact? ----

    /// Returns true if compaction must go beyond the policy's wishes.
    bool must_compact(const log_extent& log, auto fits) noexcept {
        return is_shrinking(log) || must_free_reserve() || is_full(fits);
    }
    /// Returns the first index to keep if must_compact(), and relaxes `bounds` accordingly. The
    /// entries for lagging peers are discarded first, and then those that an older snapshot needs.
    /// If the log is still full, a snapshot transfer must not hold it either, because the receiver
    /// may be stuck.
    index_t first_to_keep(log_bounds& bounds, auto fits) noexcept {
        const auto highest = [&] { return clamp_keep_from(bounds.newest.next(), bounds); };
        bounds.fallback &= highest() > bounds.first;
        if (highest() == bounds.first && is_full(fits)) bounds.shipped = {};
        RAFTKIT_ASSERT(highest() <= std::max(bounds.first, bounds.newest.next()));
        return highest();
    }

private:
    static constexpr duration removal_delay = seconds(5);
    static constexpr u64 allowance_min = 64U << 10;
    // A state machine is low 4 MiB early. New data takes its size twice during a compaction.
    static constexpr u64 state_growth_max = 2U << 20;

    // The latest comparison of any group applies to its whole host. Otherwise each idle group could
    // accept one more batch.
    bool is_at_margin() const noexcept { return host_ ? host_->is_at_margin : is_at_margin_; }
    bool is_awaited() const noexcept { return has_just_rejected() || leader_.awaits_space; }
    // The last command may exceed the allowance.
    bool charge_allowance(u64 bytes) noexcept {
        if (freeing_bytes_ >= std::max(margin_bytes_, allowance_min)) return false;
        freeing_bytes_ += bytes + commit_padding_max;
        return true;
    }
    u64 urgent_free_bytes() const noexcept {
        return std::min<u64>(options_.snapshot_free_min, 256U << 10);
    }
    bool shrinking_needs_save(const log_extent& log) const noexcept {
        return is_shrinking(log) && log.snapshot < shrink_upto_;
    }
    // Returns true if a shortage has forced a save, and later saves would still violate
    // `snapshot_free_min`. Failing them would only postpone them until the next shortage.
    bool is_disk_small() const noexcept { return is_disk_small_ || reserve_needs_save(); }

    u64 largest_rejected_ = 0;  // Compaction continues until an append of this size fits.
    u64 state_growth_ = 0;
    instant remove_at_ = never;
    bool has_new_rejection_ = false, has_state_shortage_ = false, is_state_exhausted_ = false;
    bool is_state_low_ = false, has_state_compacted_ = false;

    snapshot_ledger* host_ = nullptr;
    u64 wanted_bytes_ = 0, margin_bytes_ = 0, next_snapshot_bytes_ = 0;
    // With less and less space, the node frees what it can, saves, and rejects commands.
    bool has_reserve_ = false, is_short_ = false, is_low_ = false, is_reached_ = false;
    bool is_at_margin_ = false, is_disk_small_ = false, awaits_release_ = false;
    u64 freeing_bytes_ = 0, granted_bytes_ = 0;
    instant granted_until_;
    save_delay delay_;
    bool is_allowance_open_ = false, allowance_awaits_save_ = false;
    bool is_saving_ = false, is_urgent_ = false, is_save_late_ = false, is_quorum_full_ = false;
    leader_report leader_;
    // Whether the store is short of the same space as the log. Empty until it has been measured.
    std::optional<bool> shares_disk_;
    bool was_shared_ = false;  // The result of the last measurement, also of an earlier shortage.

    index_t shrink_upto_;  // The last entry that a shared log has asked to discard, or 0.
    instant next_shrink_at_;
    bool shrink_is_deferred_ = false;
};

}  // namespace detail
RAFTKIT_NAMESPACE_END
