#pragma once
// Decides which phase the node is in, and reports the progress of its recovery.
//
//   recovering ─▶ [restoring] ─▶ replaying ─▶ serving
//                                   ▲  ▲
//        needs_install ─────────────┘  └─── failed (the state machine was lost in a restore)
//
// Invariant: the node starts serving only after it has applied every entry that was known to be
// committed when it opened, or when its last snapshot arrived. Event loop only.

#include <raftkit/base/detail/owned.hpp>
#include <raftkit/node/detail/driver/node_state.hpp>
#include <raftkit/node/startup/recovered.hpp>
#include <raftkit/node/status.hpp>

RAFTKIT_NAMESPACE_BEGIN
namespace detail {

template <class Snapshots, class Notify>
class recovery_tracker {
public:
    recovery_tracker(node_state& state, const owned<Snapshots>& snapshots, Notify notify) noexcept
        : state_(state), snapshots_(snapshots), notify_(notify) {}

    void start_timing() noexcept { phase_since_ = state_.now; }

    /// Begins the recovery once the core has started, with a restore of `snapshot` if there is one.
    /// `enter(phase)` must switch the node to that phase and call report_phase_change().
    void start(const std::optional<snapshot_meta>& snapshot, auto&& enter) noexcept {
        RAFTKIT_ASSERT(state_.core.has_value());
        serve_at_ = state_.core->status().commit;
        last_at_start_ = state_.core->status().last;
        state_.awaits_replay = snapshot || state_.core->status().applied < last_at_start_;
        awaits_state_ =
            snapshot ? bool(snapshot->id.at.index) : state_.core->status().needs_install;
        if (!snapshot) return enter(node_phase::replaying);
        progress_.bytes_total = snapshot->bytes;
        enter(node_phase::restoring);
        serve_at_ = std::max(serve_at_, snapshot->id.at.index);
        snapshots_->restore_at_startup(*snapshot);
    }

    /// Moves the node through the recovery phases as far as their conditions hold. Returns an error
    /// if the node must stop.
    error advance(auto& corruption, instant leader_heard_at, auto&& enter) noexcept {
        report_progress();
        const auto replay_after_install = [&] {
            awaits_state_ = awaits_state_ && state_.core->status().needs_install;
            serve_at_ = std::max(serve_at_, state_.core->status().commit);
            enter(node_phase::replaying);
        };
        if (snapshots_->installer.machine_lost()) return enter(node_phase::failed), error{};
        if (state_.phase == node_phase::failed) replay_after_install();
        if (state_.core->status().needs_install) {
            enter(node_phase::needs_install);
            return check_leader_exists(leader_heard_at);
        }
        postponed_by_ = {};
        if (state_.phase == node_phase::needs_install) replay_after_install();
        if (state_.phase == node_phase::restoring) {
            if (snapshots_->installer.startup_failure())
                return wait_for_leaders_snapshot(corruption, enter);
            if (snapshots_->installer.restoring_at_startup()) return {};
            awaits_state_ = false;
            enter(node_phase::replaying);
            snapshots_->installer.stable_reached(state_.core->status().stable);
        }
        const core::status& now = state_.core->status();
        // A leader may have truncated the log since the start.
        if (now.applied >= std::min(last_at_start_, now.last)) state_.awaits_replay = false;
        if (state_.phase == node_phase::replaying && now.applied >= serve_at_ && !now.fenced)
            enter(node_phase::serving);
        return {};
    }

    /// Notifies the observer that the node has left the phase `before`. If that phase was a
    /// successful restore or replay, the observer first receives a final progress event, however
    /// short the phase was.
    void report_phase_change(node_phase before) noexcept {
        const auto clock = state_.clocks.monotonic;
        const instant at = clock != nullptr ? clock() : state_.now;
        const node_phase next = state_.phase;
        const bool restored = before == node_phase::restoring && next == node_phase::replaying;
        const bool replayed = before == node_phase::replaying && next == node_phase::serving;
        if (next == node_phase::replaying) {
            replay_from_ = state_.core->status().applied;
            progress_.entries = 0;
            progress_.entries_total = serve_at_.value - std::min(serve_at_, replay_from_).value;
        }
        if (restored) progress_.bytes = progress_.bytes_total;
        if (replayed) progress_.entries = progress_.entries_total;
        if (restored || replayed) notify_(progress_);
        notify_(phase_changed{before, next, at - std::exchange(phase_since_, at)});
    }

    void describe(node_status& into) const noexcept {
        into.recovery = progress_;
        // The core counts the compacted entries as applied from the start.
        if (awaits_state_) into.applied = {};
    }

private:
    // The restore at startup has failed. The node runs without a state until the leader sends a
    // snapshot in two cases: an interrupted install lacks space, or the snapshot is corrupt and the
    // policy allows a repair.
    error wait_for_leaders_snapshot(auto& corruption, auto& enter) noexcept {
        auto& installer = snapshots_->installer;
        const bool has_source = others_vote(state_.core->members(), state_.self.self);
        if (installer.resumed_install_lacks_space() && has_source &&
            state_.core->wait_for_install()) {
            postponed_by_ = installer.startup_failure();
            had_leader_at_ = state_.now;
            installer.postpone_resumed_install();
            enter(node_phase::needs_install);
            return {};
        }
        if (!installer.startup_corruption()) return installer.startup_failure();
        const damage found = *installer.startup_corruption();
        if (!corruption.wants_repair(found) || !has_source || !state_.core->wait_for_install())
            return corruption.reject(found, nullptr);
        snapshots_->abandon_startup_restore();
        corruption.report_repair(found);
        enter(node_phase::needs_install);
        return {};
    }

    // A node without state cannot campaign, although its log may be the only one that can win. If
    // no leader repeats a postponed install, the node stops, so that its next start retries it.
    error check_leader_exists(instant heard_at) noexcept {
        if (heard_at != never) had_leader_at_ = std::max(had_leader_at_, heard_at);
        const bool is_late = state_.now > had_leader_at_ + state_.options.election_timeout_max * 10;
        return is_late ? postponed_by_ : error{};
    }

    void report_progress() noexcept {
        if (state_.phase == node_phase::restoring) {
            const snapshot_activity activity = snapshots_->activity();
            if (activity.phase == snapshot_phase::restoring) {
                progress_.bytes = activity.bytes;
                progress_.bytes_total = activity.bytes_total;
            }
        } else if (state_.phase == node_phase::replaying) {
            const u64 replayed = state_.core->status().applied.value - replay_from_.value;
            progress_.entries = std::min(replayed, progress_.entries_total);
        } else {
            return;
        }
        if (state_.now < next_report_) return;
        next_report_ = state_.now + state_.options.progress_interval;
        notify_(progress_);
    }

    node_state& state_;
    const owned<Snapshots>& snapshots_;
    Notify notify_;
    index_t serve_at_, replay_from_, last_at_start_;
    // The node started with an empty state machine that needs a snapshot, and has not loaded one.
    bool awaits_state_ = false;
    recovery_progress progress_;
    instant next_report_{}, phase_since_{};
    error postponed_by_;  // Why the start has left an interrupted install to the leader.
    instant had_leader_at_{};
};

}  // namespace detail
RAFTKIT_NAMESPACE_END
