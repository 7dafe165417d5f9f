#pragma once
// Estimates the size of the next snapshot, and times the measurements of the free space. log_space
// uses both to keep the log out of the space that this snapshot needs.
//
// Invariant: unless the state has outgrown the disk, no further entry is needed to end the
// rejections, because a follower counts only committed entries and a snapshot can cover those.
// Event loop only.

#include <algorithm>
#include <optional>
#include <utility>

#include <raftkit/concepts/storage.hpp>
#include <raftkit/node/detail/snapshots/context.hpp>

RAFTKIT_NAMESPACE_BEGIN
namespace detail {

template <class Parts>
class snapshot_reserve {
public:
    snapshot_reserve(Parts& parts, const snapshot_context<Parts>& shared) noexcept
        : parts_(parts), shared_(shared) {}

    /// Compares the free space with the reserve, if either may have changed. `applies` is false if
    /// a snapshot cannot shrink the log now. Returns true if a new comparison calls for a snapshot.
    bool update(bool applies) noexcept {
        const u64 written = parts_.appended_bytes + parts_.appended_entries * commit_padding_max;
        const bool has_state = parts_.phase != node_phase::needs_install;
        if (has_state) written_with_state_ = written;
        if (!is_supported || (has_state && !applies) ||
            !store_capabilities_of(parts_.snapshots).measures_space) {
            parts_.space.release_reserve();
            return false;
        }
        const index_t newest = shared_.saves.newest();
        if (parts_.now < check_at_ && written < check_at_bytes_ && newest == newest_) return false;
        parts_.space.compare_reserve(has_state ? forecast_save() : forecast_install(written),
                                     shared_.fits());
        if (parts_.space.is_short() && measurement_ == measurement::none)
            measurement_ = measurement::wanted;
        if (std::exchange(newest_, newest) != newest) parts_.space.renew_allowance();
        check_at_ = parts_.now + parts_.options.heartbeat_interval;
        check_at_bytes_ = written + std::max<u64>(parts_.space.wanted_bytes() / 128, 16U << 10);
        return has_state && parts_.space.reserve_needs_save();
    }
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
        if (parts_.space.on_store_measured(free, shared_.fits())) check_at_ = {};
        return true;
    }

private:
    enum class measurement : u8 { none, wanted, running };

    // The shared log of a host has a budget instead.
    static constexpr bool is_supported =
        need::storage_ready_for<typename Parts::storage_type> &&
        !need::storage_ready_despite_budget<typename Parts::storage_type>;

    // A node without state cannot compact its log, and does not know the size of the snapshot that
    // it will receive. Its new entries may therefore take only a ninth of the free space.
    snapshot_forecast forecast_install(u64 written) const noexcept {
        return {.growth = 8 * (written - written_with_state_), .may_shrink = true};
    }
    snapshot_forecast forecast_save() const noexcept {
        const core::status& log = parts_.core->status();
        const index_t covered = std::min(shared_.saves.newest(), log.commit);
        const u64 growth = shared_.cost.replay_bytes(covered) + unapplied_bytes(log);
        const u64 padding = (log.commit.value - covered.value) * commit_padding_max;
        u64 stored = 0, saved = 0;
        if (const snapshot_move* save = shared_.progress.find(bulk_use::save)) saved = save->bytes;
        if (const kept_snapshots::entry* newest = shared_.saves.kept().newest()) {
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
        return {stored, growth, padding, saved, may_shrink};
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
    const snapshot_context<Parts>& shared_;
    measurement measurement_ = measurement::none;
    // The next comparison is due at this time, at this log position, or after another snapshot.
    instant check_at_{};
    u64 check_at_bytes_ = 0;
    index_t newest_;
    u64 written_with_state_ = 0;  // The log position at which the node last had a state.
};

}  // namespace detail
RAFTKIT_NAMESPACE_END
