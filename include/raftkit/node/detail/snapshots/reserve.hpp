#pragma once
// Estimates the size of the next snapshot, and times the measurements of the free space. log_space
// uses both to keep the log out of the space that this snapshot needs, and snapshot_ledger to warn
// before that space runs out.
//
// Invariant: unless the state has outgrown the disk, no further entry is needed to end the
// rejections, because a follower counts only committed entries and a snapshot can cover those.
// Event loop only.

#include <algorithm>
#include <optional>
#include <utility>

#include <raftkit/concepts/storage.hpp>
#include <raftkit/node/detail/snapshots/context.hpp>
#include <raftkit/node/status.hpp>

RAFTKIT_NAMESPACE_BEGIN
namespace detail {

template <class Parts>
class snapshot_reserve {
public:
    snapshot_reserve(Parts& parts, snapshot_context<Parts>& shared) noexcept
        : parts_(parts), shared_(shared) {}
    snapshot_reserve(snapshot_reserve&&) = delete;
    ~snapshot_reserve() { withdraw(); }

    /// Compares the free space with the reserve, if either may have changed. `applies` is false if
    /// a snapshot cannot shrink the log now. Returns true if a new comparison calls for a snapshot.
    bool update(bool applies) noexcept {
        const u64 written = log_position();
        const bool has_state = parts_.phase != node_phase::needs_install;
        if (has_state) written_with_state_ = written;
        const index_t newest = shared_.saves.newest();
        if (shared_.is_store_elsewhere && applies && measurement_ == measurement::none &&
            (std::exchange(newest_, newest) != newest || parts_.now >= measured_at_ + seconds(10)))
            measurement_ = measurement::wanted;
        // A host's budget limits the log of a group that has no state.
        if (!is_supported || is_withdrawn_ || shared_.is_store_elsewhere ||
            !(has_state ? applies : !is_hosted) ||
            !store_capabilities_of(parts_.snapshots).measures_space) {
            if (!shared_.is_store_elsewhere) hold({});
            parts_.space.release_reserve();
            return false;
        }
        if (parts_.now < check_at_ && written < check_at_bytes_ && newest == newest_) return false;
        const bool has_new_snapshot = std::exchange(newest_, newest) != newest;
        if (has_new_snapshot) written_at_save_ = written;
        parts_.space.compare_reserve(has_state ? forecast_save() : forecast_install(written),
                                     shared_.snapshot_fits());
        if (has_new_snapshot) parts_.space.renew_allowance();
        if (measurement_ == measurement::none && needs_measurement(has_new_snapshot))
            measurement_ = measurement::wanted;
        check_at_ = parts_.now + parts_.options.heartbeat_interval;
        // The entries that the groups of a host have not yet reported would add up.
        check_at_bytes_ = written + (is_hosted ? 1 : parts_.space.comparison_step());
        return has_state && parts_.space.reserve_needs_save();
    }
    /// Makes the next update() compare, however recent the last comparison is.
    void invalidate() noexcept { check_at_ = {}; }
    /// Returns true, once, if the caller must pass the store's free space to measured().
    bool take_measurement_request() noexcept {
        if (measurement_ != measurement::wanted) return false;
        measurement_ = measurement::running;
        return true;
    }
    /// Receives the store's free space, or nothing if the measurement has failed. Returns true if
    /// this object had requested a measurement.
    bool measured(std::optional<u64> free) noexcept {
        if (measurement_ != measurement::running) return false;
        measurement_ = measurement::none;
        measured_at_ = parts_.now;
        if (is_withdrawn_) return true;
        const auto fits = shared_.snapshot_fits();
        if (is_hosted) {
            const bool is_elsewhere = free && !log_space::may_share_disk(*free, fits);
            if (is_elsewhere != shared_.is_store_elsewhere) hold({});  // The ledger changes.
            shared_.is_store_elsewhere = is_elsewhere;
        } else if (parts_.space.is_short() && parts_.space.on_store_measured(free, fits)) {
            invalidate();
        }
        const bool has_share = held_.stored != 0 || shared_.is_store_elsewhere;
        if (!free || !has_share || parts_.phase != node_phase::serving) return true;
        (void)forecast_save();  // An older snapshot may have been removed since the last one.
        snapshot_ledger& disk = shared_.ledger();
        if (disk.on_measured(*free, parts_.now))
            parts_.notify(node_space::disk_forecast{disk.is_low(), *free, disk.needed_bytes()});
        return true;
    }
    /// Leaves the ledger for good. A host's resources may be gone once the group has closed.
    void withdraw() noexcept {
        hold({});
        parts_.space.release_reserve();
        is_withdrawn_ = true;
    }
    void describe(node_status& into) const noexcept {
        if (held_.stored == 0) return;
        into.snapshot_needs_bytes = shared_.ledger().needed_bytes();
        into.disk_is_low = shared_.ledger().is_low();
    }

private:
    enum class measurement : u8 { none, wanted, running };
    // The space of the snapshots before the newest one.
    struct older_snapshots {
        u64 bytes = 0;
        std::optional<u64> expendable;  // The space of those that a shortage may remove, if any.
    };
    using storage = typename Parts::storage_type;

    static constexpr bool is_hosted = need::storage_ready_despite_budget<storage>;
    static constexpr bool is_supported =
        need::storage_snapshot_space<storage> || (need::storage_ready_for<storage> && !is_hosted);

    // The early warning needs a measurement after each snapshot, and once a minute for each disk.
    bool needs_measurement(bool has_new_snapshot) noexcept {
        const log_space& space = parts_.space;
        if (!is_hosted && space.is_short() &&
            (!space.must_free_reserve() || parts_.now >= measured_at_ + seconds(1)))
            return true;
        instant& due = shared_.ledger().measure_at;
        if (held_.stored == 0 || (!has_new_snapshot && parts_.now < due)) return false;
        due = parts_.now + minutes(1);
        return true;
    }
    // Returns an upper bound of the bytes that the log has written since the start.
    u64 log_position() const noexcept {
        return parts_.appended_bytes + parts_.appended_entries * commit_padding_max;
    }
    void hold(const disk_share& next) {
        if (next != held_) shared_.ledger().replace(held_, next);
    }

    // A node without state cannot compact its log, and does not know the size of the snapshot that
    // it will receive. Its new entries may therefore take only a ninth of the free space. They
    // count as at least one flow-control window if the log already has entries, because otherwise
    // each start would accept another window.
    snapshot_forecast forecast_install(u64 written) noexcept {
        hold({});
        const core::status& log = parts_.core->status();
        const bool had_entries = log.last.next().value - log.first.value > parts_.appended_entries;
        const u64 window = had_entries ? parts_.options.inflight_bytes_max : 0;
        const u64 bytes = std::max(8 * (written - written_with_state_), window);
        return {.own = {.growth = bytes}, .may_shrink = true};
    }
    snapshot_forecast forecast_save() noexcept {
        const core::status& log = parts_.core->status();
        const index_t covered = std::min(shared_.saves.newest(), log.commit);
        const u64 growth = shared_.cost.replay_bytes(covered) + unapplied_bytes(log);
        const u64 padding = (log.commit.value - covered.value) * commit_padding_max;
        u64 stored = 0, saved = 0;
        duration removal_time{};
        bool is_just_saved = false;
        if (const snapshot_move* save = shared_.progress.find(bulk_use::save)) saved = save->bytes;
        if (const kept_snapshots::entry* newest = shared_.saves.kept().newest()) {
            removal_time = std::min(newest->manifest.took, seconds(2));
            is_just_saved = parts_.now < newest->published_at + removal_time;
            const u64 plain = std::max<u64>(newest->manifest.meta.bytes, 1);
            stored = shared_.stored_bytes(newest->manifest);
            if (stored == 0) stored = plain;
            // The progress of a save counts the bytes before compression.
            if (stored < plain) saved = static_cast<u64>(detail_u128{saved} * stored / plain);
            // The next save will link these files too.
            stored -= std::min(stored, shared_.shared_bytes);
            saved -= std::min(saved, shared_.shared_bytes);
        }
        const bool may_shrink = log.uncommitted_bytes != 0 || !shared_.saves.has_nothing_new();
        const u64 log_bytes = shared_.is_store_elsewhere ? 0 : parts_.log_bytes;
        const older_snapshots older = measure_older(covered);
        const u64 releasable = older.bytes + log_bytes - std::min(log_bytes, growth);
        if (!parts_.space.is_short())
            removal_ends_at_ = parts_.now + (older.expendable ? removal_time : duration{});
        const bool is_giving_up_older = parts_.now < removal_ends_at_;
        hold({stored, shared_.is_store_elsewhere ? 0 : growth, saved, releasable,
              shared_.shared_bytes});
        snapshot_ledger& disk = shared_.ledger();
        snapshot_ledger* const host = is_hosted ? &disk : nullptr;
        // A slow or failed removal must not let the log take more than half of the margin.
        const bool trusts_removal =
            is_just_saved && log_position() - written_at_save_ < stored / 64;
        const u64 superseded = trusts_removal ? std::min(older.expendable.value_or(0), stored) : 0;
        return {held_, disk.total(),  disk.largest(),     padding,   may_shrink,
                host,  is_just_saved, is_giving_up_older, superseded};
    }
    older_snapshots measure_older(index_t covered) const noexcept {
        older_snapshots older;
        for (const kept_snapshots::entry& each : shared_.saves.kept().entries()) {
            if (each.manifest.meta.id.at.index >= covered) continue;
            const u64 stored = shared_.stored_bytes(each.manifest);
            const u64 whole = stored != 0 ? stored : each.manifest.meta.bytes;
            const u64 unshared = whole - std::min(whole, shared_.shared_bytes);
            older.bytes += unshared;
            if (shared_.is_expendable(each))
                older.expendable = older.expendable.value_or(0) + unshared;
        }
        return older;
    }

    // A leader's uncommitted entries count twice. If a later leader overwrites them, the log needs
    // space for the new entries before a compaction can free the old ones.
    u64 unapplied_bytes(const core::status& log) const noexcept {
        if (log.role == role_kind::leader) return 2 * log.uncommitted_bytes;
        const u64 average = parts_.appended_bytes / std::max<u64>(parts_.appended_entries, 1);
        const index_t from = std::max(log.applied, shared_.saves.newest());
        return average * (log.commit.value - std::min(from, log.commit).value);
    }

    Parts& parts_;
    snapshot_context<Parts>& shared_;
    disk_share held_;  // This group's share in the ledger.
    bool is_withdrawn_ = false;
    measurement measurement_ = measurement::none;
    // The next comparison is due at this time, at this log position, or after another snapshot.
    instant check_at_{}, measured_at_{};
    u64 check_at_bytes_ = 0;
    index_t newest_;
    instant removal_ends_at_{};   // When the current shortage should have freed older snapshots.
    u64 written_at_save_ = 0;     // The log position at which the newest snapshot was published.
    u64 written_with_state_ = 0;  // The log position at which the node last had a state.
};

}  // namespace detail
RAFTKIT_NAMESPACE_END
