#pragma once
// Measures how long a node's pending work has waited for its log, its state machine and its
// followers. leader_health acts on the results. node/README.md explains the limits, which are
// multiples of the shortest election timeout.
//
// Invariant: the monitor's clock advances by at most a quarter of that timeout per update. A
// process that was paused or starved of CPU time therefore does not blame its disk or its links.
// The backlog of `apply` ages by up to a whole timeout, because a replay may block the event loop.

#include <raftkit/node/detail/driver/node_state.hpp>
#include <raftkit/node/health.hpp>

RAFTKIT_NAMESPACE_BEGIN
namespace detail {

class progress_monitor {
public:
    explicit progress_monitor(node_state& state) noexcept : state_(state) {}

    /// Takes the measurements. Requires that the core has started.
    void update() noexcept {
        const core::status& now = state_.core->status();
        const duration elapsed =
            std::clamp(state_.now - std::exchange(updated_at_, state_.now), {}, timeout());
        const duration step = std::min(elapsed, timeout() / 4);
        time_unapplied_entries(now, elapsed);
        log_.update(now.stable, now.last, step);
        apply_busy_for_ = apply_.pending ? apply_busy_for_ + elapsed : duration{};
        apply_.update(now.applied, std::min(now.commit, now.stable), step);
        if (!state_.leads()) return;
        const bool has_committed = now.commit != commit_.position;
        commit_.update(now.commit, now.last, step);
        whole_stall_.update(now.commit, now.last, step);
        time_log_read(has_committed, step);
        compare_log_with_followers(now, step);
        // The links are not to blame for the late replies of a peer that is capturing its state.
        if (state_.pauses().is_any_peer_paused(state_.now)) return;
        time_round_trip(step);
        time_reply_backlog(step);
    }
    /// Discards the measurements that only a leader takes.
    void on_role_change() noexcept {
        commit_ = whole_stall_ = {};
        read_ = {};
        write_ = {};
        slow_writes_ = {};
        round_trip_ = {};
        backlog_ = {};
        replies_are_late_ = false;
    }

    /// Returns whether the log or the state machine is stuck. A leader waits longer before it acts,
    /// so followers that are stuck on the same command have announced it by then.
    node_health::obstacle stall() const noexcept {
        using enum node_health::obstacle;
        if (log_.waited >= timeout()) return slow_log;
        return apply_.waited >= timeout() ? slow_apply : none;
    }

    /// Returns true if this leader's disk has long failed to store an entry that its followers have
    /// stored promptly.
    bool log_hangs() const noexcept {
        return write_.lag >= stall_limit() && write_.followers_took < timeout();
    }
    /// Returns true if slow log writes have recently blocked the event loop several times in a row.
    bool blocks_on_disk() const noexcept {
        return state_.blocked.count >= 2 && state_.now < state_.blocked.last_at + minutes(1);
    }
    /// Returns true if blocks_on_disk() has lasted so long that equally slow followers have
    /// announced it. A blocked leader cannot see when its followers finish their writes.
    bool keeps_blocking_on_disk() const noexcept {
        return blocks_on_disk() && state_.blocked.count >= 4 &&
               state_.blocked.total >= timeout() * 2;
    }

    /// Returns true if committed entries take more than half a timeout to be applied. As a leader,
    /// this node would delay every write for that long.
    bool has_backlog() const noexcept { return unapplied_.is_late && apply_.pending; }
    /// Returns how long the state machine has had stored, committed entries to apply without a gap.
    duration apply_busy_for() const noexcept { return apply_busy_for_; }
    /// Returns true if one committed entry has waited so long that a fit voter should take over.
    bool has_long_backlog() const noexcept {
        return apply_.pending && unapplied_.waited >= std::max(timeout(), seconds(1)) * 3;
    }

    /// Returns true if this leader should write an entry only to time its disk. Followers may be
    /// waiting for that disk while the leader holds or rejects all proposals. The interval after
    /// `last_probe` grows with the stall, so that a long outage adds few entries.
    bool needs_probe_write(instant last_probe) const noexcept {
        return whole_stall_.waited >= timeout() && !log_.pending &&
               state_.now >= last_probe + std::max(timeout() * 2, whole_stall_.waited / 16) &&
               state_.core->followers_keep_up(state_.core->status().last);
    }

    /// Returns the problem that another leader might not have, or `ok`.
    node_health::state leader_problem() const noexcept {
        if (log_lags_followers() || read_hangs()) return node_health::state::slow_log;
        if (apply_.waited >= stall_limit()) return node_health::state::slow_apply;
        return network_is_slow() ? node_health::state::slow_network : node_health::state::ok;
    }
    /// Returns what holds up this node's work, whether or not another leader would help.
    node_health::state health() const noexcept {
        if (log_.waited >= stall_limit() || read_hangs()) return node_health::state::slow_log;
        if (apply_.waited >= stall_limit()) return node_health::state::slow_apply;
        if (network_is_slow()) return node_health::state::slow_network;
        if (commit_.waited >= stall_limit()) return node_health::state::no_quorum;
        return node_health::state::ok;
    }

private:
    // The time for which an index has stood still below its goal.
    struct stall_timer {
        index_t position;
        duration waited;
        bool pending = false;

        void update(index_t reached, index_t goal, duration step) noexcept {
            waited = pending && reached == position && reached < goal ? waited + step : duration{};
            position = reached;
            pending = reached < goal;
        }
    };
    // One entry that is known to be committed, and has not been applied.
    struct timed_entry {
        index_t index;
        duration waited;
        bool is_late = false;  // This entry or the one that was timed before it is late.
    };
    // One read of entries that a voter lacks.
    struct timed_read {
        request_id id;
        duration waited;
        duration earlier;  // The total of the consecutive slow reads before this one.
    };
    // One entry that the leader and its followers are writing.
    struct timed_write {
        index_t index;
        duration followers_took;
        duration lag;  // The time since the followers finished.
        bool followers_finished = false;
    };
    // Consecutive timed writes that the leader finished long after its followers.
    struct slow_series {
        u32 count = 0;
        duration lag;
    };
    // One ReadIndex round, which followers of every version answer without waiting for their disks.
    struct timed_round {
        u64 round = 0;
        duration waited;
        duration limit;          // 0 until the round has begun.
        u64 expired_writes = 0;  // As of the start of the round.
    };
    // The wait for late replies that no entries explain.
    struct reply_backlog {
        duration waited;
        bool counts = false;  // The time until the next update is such a wait.
    };

    duration timeout() const noexcept { return state_.options.election_timeout_min; }
    duration stall_limit() const noexcept { return timeout() * 3; }
    duration tolerated_lag() const noexcept {
        return std::clamp(seconds(1), timeout(), timeout() * 2);
    }
    bool network_is_slow() const noexcept {
        return replies_are_late_ || backlog_.waited >= timeout();
    }

    // The wait for the leader's entries or snapshot counts too. A member that is catching up thus
    // reports its backlog as soon as it has stored that backlog.
    void time_unapplied_entries(const core::status& now, duration elapsed) noexcept {
        const index_t newest = std::max(now.commit, state_.core->leaders_commit());
        if (now.applied >= newest) {
            unapplied_ = {};
        } else if (now.applied >= unapplied_.index) {
            unapplied_ = {newest, {}, unapplied_.waited >= timeout() / 2};
        } else {
            unapplied_.waited = unapplied_.waited + elapsed;
            unapplied_.is_late |= unapplied_.waited >= timeout() / 2;
        }
    }

    // A read counts only while nothing is committed, because the quorum may not need that voter.
    void time_log_read(bool has_committed, duration step) noexcept {
        if (!commit_.pending || has_committed) {
            read_ = {};
            return;
        }
        if (read_.id) read_.waited = read_.waited + step;
        const request_id oldest = state_.core->oldest_load_for_voter();
        if (oldest == read_.id) return;
        const bool was_fast = read_.id && read_.waited < state_.slow_write_min();
        read_ = {oldest, {}, was_fast ? duration{} : read_.earlier + read_.waited};
    }
    bool read_hangs() const noexcept {
        return read_.id && read_.earlier + read_.waited >= stall_limit();
    }

    // With equal disks, a write can take twice as long on the leader, if it has just missed a group
    // commit there. Only a lag beyond that counts. The limits in absolute time keep the scheduling
    // delays of a busy host from counting when the election timeout is short.
    void compare_log_with_followers(const core::status& now, duration step) noexcept {
        duration& running = write_.followers_finished ? write_.lag : write_.followers_took;
        running = running + step;
        if (now.stable < write_.index) {
            if (!write_.followers_finished)
                write_.followers_finished = state_.core->followers_keep_up(write_.index);
            return;
        }
        if (write_.lag >= std::max(write_.followers_took * 2, state_.slow_write_min())) {
            slow_writes_ = {slow_writes_.count + 1, slow_writes_.lag + write_.lag};
        } else if (write_.index) {
            slow_writes_ = {};
        }
        write_ = {};
        if (now.stable < now.last) write_.index = now.last;
    }
    bool log_lags_followers() const noexcept {
        if (slow_writes_.count >= 4 && slow_writes_.lag >= timeout() * 2) return true;
        return write_.lag >= std::clamp(write_.followers_took * 2, tolerated_lag(), stall_limit());
    }

    // A heartbeat waits behind the entries that were sent before it, and its reply waits behind
    // the follower's large messages. Neither wait counts while the link is fast enough for
    // link_activity.
    void time_round_trip(duration step) noexcept {
        core::consensus& raft = *state_.core;
        timed_round& trip = round_trip_;
        const bool has_begun = trip.limit != duration{};
        if (!raft.awaits_round(trip.round)) {
            // An idle leader of a hosted group begins no round, so its last result expires.
            if (has_begun ? trip.waited < trip.limit : trip.waited >= timeout())
                replies_are_late_ = false;
            trip = {raft.request_round(),
                    has_begun ? duration{} : trip.waited + step,
                    {},
                    state_.expired_writes};
            return;
        }
        // A backlog whose writes time out is no progress, so only its largest message counts.
        const bool writes_expire = state_.expired_writes != trip.expired_writes;
        const u64 timeouts =
            raft.bytes_ahead_of_heartbeat(writes_expire) / link_activity::bytes_per_sign;
        trip.limit = timeout() * static_cast<i64>(2 + std::min<u64>(timeouts, 10'000));
        const bool receiving = raft.receives_large_message();
        trip.waited = receiving || !has_begun ? duration{} : trip.waited + step;
        replies_are_late_ |= trip.waited >= trip.limit;
        // The followers are not to blame for entries that are still on their way.
        if (receiving || trip.waited >= timeout()) commit_.waited = {};
    }

    // Replies that queue on a slow inbound link still acknowledge entries, so the round trip looks
    // like that of a thin outbound link. But an outbound link delivers a heartbeat right after the
    // entries before it. Only the wait after their acknowledgement therefore counts. The total
    // decays, so that jitter does not add up while an outbound link stays overloaded.
    void time_reply_backlog(duration step) noexcept {
        const core::consensus& raft = *state_.core;
        if (raft.oldest_round_age() < tolerated_lag() || raft.receives_large_message()) {
            backlog_ = {};
        } else if (backlog_.waited < timeout()) {
            backlog_.waited = backlog_.counts ? backlog_.waited + step
                                              : std::max(backlog_.waited - step / 16, duration{});
            backlog_.counts = !raft.entries_precede_oldest_round();
        }
    }

    node_state& state_;
    instant updated_at_;
    timed_entry unapplied_;
    duration apply_busy_for_;
    stall_timer log_, apply_, commit_;
    stall_timer whole_stall_;  // Like commit_, but a busy link does not restart it.
    timed_read read_;
    timed_write write_;
    slow_series slow_writes_;
    timed_round round_trip_;
    reply_backlog backlog_;
    bool replies_are_late_ = false;  // Remains set until a round completes in time.
};

}  // namespace detail
RAFTKIT_NAMESPACE_END
