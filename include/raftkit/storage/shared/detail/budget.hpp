#pragma once
// Enforces shared_log_options::live_bytes_max, the budget for the live bytes of all groups.
//
//   live bytes above the budget        the groups with the largest logs are asked to compact
//   live bytes above twice the budget  groups with more than an equal share reject entries, and are
//                                      asked to compact
//   reclaim is one budget behind       all groups reject entries

#include <raftkit/storage/shared/detail/reclaim.hpp>

RAFTKIT_NAMESPACE_BEGIN
namespace detail::shared_disk {

class live_budget {
public:
    live_budget(log_state& log, const reclaimer& reclaim) noexcept
        : log_(&log), reclaim_(&reclaim) {}

    // Returns whether `group` may append entries.
    bool admits(const group_state& group) const noexcept {
        const extent_table& extents = log_->contents.extents;
        const u64 live = extents.live_bytes();
        if (exceeds_share(group)) return false;
        // The target is at least that of a full budget, because the live bytes drop abruptly when a
        // large group compacts.
        const u64 target =
            std::max(log_->options.reclaim_bytes_min, space_factor * std::max(live, limit()));
        return extents.bytes() <= target + limit() || !reclaim_->can_progress();
    }

    // Updates which of the `open` groups must compact. Returns when it must be called again.
    instant update(std::map<u64, open_group>& open, instant now) {
        u64 live = log_->contents.extents.live_bytes();
        const bool exceeded = live > limit();
        if (!std::exchange(exceeded_, exceeded) && !exceeded) return never;
        if (exceeded && now < next_scan_) return next_scan_;
        next_scan_ = now + scan_interval;

        // Snapshots of small logs would not help, for example if closed groups hold the budget.
        std::vector<open_group*> large;
        for (auto& [id, group] : open) {
            if (exceeded && group.state != nullptr && size_of(&group) > equal_share() / 2) {
                large.push_back(&group);
            } else if (group.state != nullptr) {
                group.wants_compaction = false;
            }
        }
        std::stable_sort(large.begin(), large.end(), [](const open_group* a, const open_group* b) {
            return std::pair(a->wants_compaction, size_of(a)) >
                   std::pair(b->wants_compaction, size_of(b));
        });
        for (open_group* const group : large) {
            // The largest groups may be unable to compact, so a blocked group cannot wait for them.
            if (live <= limit() - limit() / 4 && !exceeds_share(*group->state)) continue;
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
    bool exceeds_share(const group_state& group) const noexcept {
        const u64 live = log_->contents.extents.live_bytes();
        return live / 2 > limit() && group.index.live_bytes() > equal_share();
    }
    // The upper bound keeps the arithmetic from overflowing.
    u64 limit() const noexcept { return std::min(log_->options.live_bytes_max, u64{1} << 60); }
    u64 equal_share() const noexcept {
        return limit() / std::max<u64>(log_->contents.stored_groups, 1);
    }

    log_state* log_;
    const reclaimer* reclaim_;
    bool exceeded_ = false;
    instant next_scan_;
};

}  // namespace detail::shared_disk
RAFTKIT_NAMESPACE_END
