#pragma once
// The measurements and actions with which a node replaces a leader that makes no progress. The
// decisions are made in node/detail/leader/leader_health.hpp.

#include <raftkit/core/consensus.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace core {

template <class Unused>
inline u64 basic_consensus<Unused>::request_round() noexcept {
    leader_state* office = leading();
    RAFTKIT_ASSERT(office != nullptr);
    office->times_rounds = office->round_requested = true;
    return office->reads.round() + 1;
}

template <class Unused>
[[gnu::noinline]] inline void basic_consensus<Unused>::mark_requested_round(
    leader_state& office) noexcept {
    office.round_requested = false;
    for (progress& each : office.peers) each.mark_heartbeat();
    if (shared_ != nullptr) office.other_groups = shared_->traffic_without(counted_in_host_);
}

template <class Unused>
[[gnu::noinline]] inline void basic_consensus<Unused>::count_in_host(u64 newly_committed) noexcept {
    shared_blocks::traffic own{.committed = counted_in_host_.committed + newly_committed};
    const leader_state* office = leading();
    if (office != nullptr && commit_ < log_.last_index()) {
        own.uncommitted = uncommitted_bytes_;
        for (const progress& each : office->peers) {
            const u64 bytes = std::min(each.window().oldest_bytes(), uncommitted_bytes_);
            if (bytes >= detail::link_activity::bytes_per_sign)
                own.large = std::max(own.large, bytes);
            // A probe is not in the window, so it may have been sent at any time.
            const bool has_probe = each.is_probing() && each.reachable;
            const instant sent_at = has_probe ? long_ago : each.window().oldest_sent_at();
            if (sent_at <= now_ - options_.heartbeat_interval)
                own.overdue_since = earliest(own.overdue_since, sent_at);
        }
    }
    shared_->recount(std::exchange(counted_in_host_, own), own);
}

// Returns how many of the other groups' bytes before the requested round a link can have been
// carrying. A backlog of small messages counts only as it is committed.
template <class Unused>
inline u64 basic_consensus<Unused>::other_groups_bytes(const leader_state& office,
                                                       bool large_only) const noexcept {
    if (shared_ == nullptr) return 0;
    const shared_blocks::traffic& then = office.other_groups;
    const shared_blocks::traffic now = shared_->traffic_without(counted_in_host_);
    const u64 committed = large_only ? 0 : now.committed - then.committed;
    return std::min(then.uncommitted, std::max(then.large, now.large + committed));
}

// An idle leader sends no heartbeats of its own, so it would never repeat a round that was lost.
// Followers that are silent instead of late are a matter for CheckQuorum.
template <class Unused>
inline bool basic_consensus<Unused>::awaits_round(u64 round) const noexcept {
    const leader_state* office = leading();
    if (office == nullptr || office->idle) return false;
    if (round <= office->reads.confirmed() || round > office->reads.round()) return false;
    const instant since = now_ - options_.election_timeout_min;
    return office->voters.agreed(
               1, [&](u8 at) -> u64 { return office->peers[at].alive_at() > since; }) != 0;
}

template <class Unused>
inline duration basic_consensus<Unused>::oldest_round_age() const noexcept {
    const leader_state* office = leading();
    RAFTKIT_ASSERT(office != nullptr);
    if (!awaits_round(office->reads.round())) return {};
    return now_ - office->reads.unanswered_since(office->reads.confirmed());
}

// One late voter stands for all. It must be replicating, because only then does its window list the
// entries on its link. The voter with the longest log is the least likely to have a slow disk.
template <class Unused>
inline bool basic_consensus<Unused>::entries_precede_oldest_round() const noexcept {
    const leader_state* office = leading();
    RAFTKIT_ASSERT(office != nullptr);
    const progress* best = nullptr;
    for (const progress& each : office->peers) {
        const bool is_late = each.read_round <= office->reads.confirmed() &&
                             each.heard_at + options_.election_timeout_min > now_;
        if (!is_late || !each.is_replicating() || !members().votes(each.id)) continue;
        if (best == nullptr || each.match() > best->match()) best = &each;
    }
    if (best == nullptr) return true;
    instant oldest = best->window().oldest_sent_at();
    if (office->other_groups.uncommitted >= detail::link_activity::bytes_per_sign)
        oldest = earliest(oldest, shared_->overdue_since());
    return oldest <= office->reads.unanswered_since(best->read_round);
}

template <class Unused>
inline u64 basic_consensus<Unused>::bytes_ahead_of_heartbeat(bool single_message) const noexcept {
    const leader_state* office = leading();
    RAFTKIT_ASSERT(office != nullptr);
    // The peers with the fewest bytes in flight complete the quorum. agreed() prefers large values,
    // so it is given the complements.
    const u64 own = ~office->voters.agreed(~u64{0}, [&](u8 at) -> u64 {
        const progress& each = office->peers[at];
        if (!each.reachable) return ~options_.inflight_bytes_max;
        u64 bytes = each.window().bytes_moved();
        if (single_message) bytes = std::min(bytes, each.window().largest_marked());
        return ~(bytes + (each.is_probing() ? probe_bytes_max : 0));
    });
    return own + other_groups_bytes(*office, single_message);
}

template <class Unused>
inline bool basic_consensus<Unused>::receives_large_message() const noexcept {
    const leader_state* office = leading();
    RAFTKIT_ASSERT(office != nullptr);
    for (const progress& each : office->peers) {
        if (each.activity.alive_at(long_ago) + options_.election_timeout_min > now_) return true;
    }
    return false;
}

template <class Unused>
inline bool basic_consensus<Unused>::followers_keep_up(index_t upto) const noexcept {
    const leader_state* office = leading();
    RAFTKIT_ASSERT(office != nullptr);
    const auto keeps_up = [&](u8 at) -> u64 {
        const progress& each = office->peers[at];
        return each.reachable && each.alive_at() + options_.election_timeout_min > now_ &&
               (each.match() >= upto || each.loading || each.is_snapshotting());
    };
    return office->voters.agreed(0, keeps_up) != 0;
}

template <class Unused>
inline request_id basic_consensus<Unused>::oldest_load_for_voter() const noexcept {
    const leader_state* office = leading();
    RAFTKIT_ASSERT(office != nullptr);
    request_id oldest;
    for (const progress& each : office->peers) {
        if (each.loading && members().votes(each.id) && (!oldest || each.load < oldest))
            oldest = each.load;
    }
    return oldest;
}

template <class Unused>
inline void basic_consensus<Unused>::append_no_op() noexcept {
    const leader_state* office = leading();
    if (office == nullptr || !running() || office->transfer || office->resigning) return;
    const log_id at{log_.last_index().next(), gate_.term()};
    run_view made = builder_.append(at, entry_kind::barrier, {}, 0);
    if (!made.empty()) append_own(entry_kind::barrier, made);
}

template <class Unused>
inline result<void> basic_consensus<Unused>::hand_over(node_id target) noexcept {
    const result<void> begun = transfer_to(target);
    if (begun) timer_.hesitate(now_);
    return begun;
}

// A node with a pending log write does not campaign until a write has completed, because it could
// not store its own vote.
template <class Unused>
inline void basic_consensus<Unused>::step_aside() noexcept {
    if (!leads() || !running()) return;
    awaits_log_ = stable_.stable() < log_.last_index();
    timer_.hesitate(now_);
    become_follower(gate_.term(), {});
}

// If the successor lacks entries, it loses the election, and an ordinary election follows.
template <class Unused>
inline void basic_consensus<Unused>::step_aside_for(node_id successor) noexcept {
    if (!leads() || !running()) return;
    send_timeout_now(*leading(), successor);
    step_aside();
}

}  // namespace core

RAFTKIT_NAMESPACE_END
