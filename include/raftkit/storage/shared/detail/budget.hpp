#pragma once
// Limits the live bytes of all groups. The budget is shared_log_options::live_bytes_max, or an
// eighth of the log's capacity on its disk (space.hpp) if that is less.
//
//   live bytes above the budget        the groups with the largest logs are asked to compact
//   live bytes above twice the option  groups with more than an equal share reject entries, and are
//   or a third of the capacity         asked to compact
//   reclaim is far behind              all groups reject entries
//   the disk is full                   all groups that have entries are asked to compact

#include <raftkit/storage/shared/detail/reclaim.hpp>

RAFTKIT_NAMESPACE_BEGIN
namespace detail::shared_disk {

class live_budget {
public:
    live_budget(log_state& log, const reclaimer& reclaim, const space_meter& space) noexcept
        : log_(&log), reclaim_(&reclaim), space_(&space) {}

    // Returns whether `group` may append entries of `bytes`.
    bool admits(const group_state& group, u64 bytes) const noexcept {
        const extent_table& extents = log_->contents.extents;
        const u64 live = extents.live_bytes();
        if (exceeds_share(group)) return false;
        // A group may exceed its share by one batch, but the batches of many groups add up. Small
        // batches have a higher limit, so that large ones cannot lock the other groups out.
        const u64 capacity = space_->capacity();
        const u64 ceiling = bytes <= capacity / 8 ? capacity / 6 * 5 : capacity / 3 * 2;
        if (live > capacity / 2 && live + bytes > ceiling &&
            group.index.live_bytes() + bytes > equal_share())
            return false;
        if (reclaim_->needs_remaining_space()) return false;
        // The target is at least that of a full budget, because the live bytes drop abruptly when a
        // large group compacts.
        const u64 target =
            std::max(log_->options.reclaim_bytes_min, space_factor * std::max(live, option()));
        return extents.bytes() <= target + option() || !reclaim_->can_progress();
    }

    // Returns whether reclaim can still free space after a batch of `bytes`. This also applies to
    // the entries that bypass admits().
    bool leaves_space_for_reclaim(u64 bytes) const noexcept {
        const extent_table& extents = log_->contents.extents;
        if (bytes > space_->segment_bytes() &&
            extents.bytes() + bytes > space_->reclaimable_capacity())
            return false;
        return bytes <= space_->batch_bytes_max(extents.live_bytes()) &&
               (!reclaim_->needs_remaining_space() || reclaim_->is_blocked());
    }

    // Updates which of the `open` groups must compact. Returns when it must be called again.
    instant update(std::map<u64, open_group>& open, instant now) {
        u64 live = log_->contents.extents.live_bytes();
        const bool is_full = reclaim_->is_out_of_space();
        const bool exceeded = is_full || live > limit();
        if (!std::exchange(exceeded_, exceeded) && !exceeded) return never;
        if (exceeded && now < next_scan_) return next_scan_;
        next_scan_ = now + scan_interval;

        // Snapshots of small logs would not help, for example if closed groups hold the budget.
        // On a full disk, however, any entry may keep the oldest segment from being freed.
        const u64 small = is_full ? 0 : equal_share() / 2;
        std::vector<open_group*> large;
        for (auto& [id, group] : open) {
            if (exceeded && group.state != nullptr && size_of(&group) > small) {
                large.push_back(&group);
            } else if (group.state != nullptr) {
                group.wants_compaction = false;
            }
        }
        std::stable_sort(large.begin(), large.end(), [](const open_group* a, const open_group* b) {
            return std::pair(a->wants_compaction, size_of(a)) >
                   std::pair(b->wants_compaction, size_of(b));
        });
        // The largest groups may be unable to compact. The others then have to compact before they
        // reach the limit at which they would reject entries.
        const bool asks_all = is_full || live + limit() / 2 > live_max();
        for (open_group* const group : large) {
            if (live <= limit() - limit() / 4 && !asks_all) continue;
            live -= size_of(group);
            if (std::exchange(group->wants_compaction, true)) continue;
            ++log_->counters.snapshots_requested;
            group->port.wake();
        }
        return exceeded ? next_scan_ : never;
    }

private:
    static constexpr duration scan_interval = milliseconds(100);

    static u64 size_of(const open_group* group) noexcept {
        return group->state->index.live_bytes();
    }
    u64 live_max() const noexcept { return std::min(2 * option(), space_->capacity() / 3); }
    bool exceeds_share(const group_state& group) const noexcept {
        return log_->contents.extents.live_bytes() > live_max() &&
               group.index.live_bytes() > equal_share();
    }
    u64 option() const noexcept { return std::min(log_->options.live_bytes_max, unlimited_bytes); }
    u64 limit() const noexcept { return std::min(option(), space_->capacity() / 8); }
    u64 equal_share() const noexcept {
        return limit() / std::max<u64>(log_->contents.stored_groups, 1);
    }

    log_state* log_;
    const reclaimer* reclaim_;
    const space_meter* space_;
    bool exceeded_ = false;
    instant next_scan_;
};

}  // namespace detail::shared_disk
RAFTKIT_NAMESPACE_END
