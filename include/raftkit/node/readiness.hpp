#pragma once
// Computes whether a node is ready. A load balancer may send requests to a ready node. During a
// rolling replacement, the next node may be stopped once the previous one is ready. The rules are
// in docs/reference/status.md.
//
// Lag is measured as the duration of a catch-up round, as in §4.2.1 of the Raft thesis. A round
// starts by noting the leader's commit index, and lasts until the node has applied that index. A
// limit on the number of entries would make readiness flap with the write rate.

#include <raftkit/base/instant.hpp>
#include <raftkit/core/types.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace node_readiness {

/// Whether a node is ready, or else the first reason why it is not.
enum class state : u8 {
    starting,     ///< The node is loading its snapshot or replaying its log.
    ready,        ///< The node has caught up, and can vote if it is meant to be a voter.
    stopped,      ///< The node is closing, has closed or has failed.
    not_added,    ///< The node has no configuration, and waits for a leader to add it.
    no_state,     ///< The node waits for a snapshot from the leader.
    repairing,    ///< The node lost log entries, and is fetching them again.
    not_member,   ///< The node's configuration does not list the node, or it was removed.
    no_leader,    ///< The node has not heard from a leader recently.
    catching_up,  ///< The node is behind the leader's commit index, or stays unhealthy.
    not_voting    ///< The node is meant to vote, and cannot vote yet.
};

/// Returns the name of the enumerator, for machine-readable output.
constexpr const char* name_of(state now) noexcept {
    switch (now) {
        case state::starting: return "starting";
        case state::ready: return "ready";
        case state::stopped: return "stopped";
        case state::not_added: return "not_added";
        case state::no_state: return "no_state";
        case state::repairing: return "repairing";
        case state::not_member: return "not_member";
        case state::no_leader: return "no_leader";
        case state::catching_up: return "catching_up";
        case state::not_voting: return "not_voting";
    }
    return "?";
}

/// A ready node stops being ready if it takes longer than this to apply the log up to a commit
/// index that it has learned from the leader.
inline constexpr duration lag_max = seconds(10);
/// A node becomes ready when it applies the log up to the leader's commit index within this time.
/// The gap to `lag_max` keeps a node whose lag is near one of the two limits from flapping.
inline constexpr duration lag_to_become_ready_max = seconds(5);

}  // namespace node_readiness

namespace detail {

// A node's place in its configuration, as far as readiness depends on it.
enum class membership_state : u8 {
    unconfigured,
    outside,
    // The node is meant to vote but cannot yet: it awaits promotion in configuration::away, or it
    // is a voter that the core does not allow to vote.
    pending_voter,
    // The node is a voter in the latest configuration, but that change is not fully committed.
    being_promoted,
    // The node is an established voter, or a learner that is meant to remain one.
    settled
};

// Classifies the node `self` by its latest and its committed configuration. `may_vote` is
// core::status::joined, which is false until the node has been introduced to the other voters.
inline membership_state membership_state_of(node_id self, const configuration& latest,
                                            const configuration& committed,
                                            bool may_vote) noexcept {
    if (latest.members.empty()) return membership_state::unconfigured;
    if (latest.find(self) == nullptr) return membership_state::outside;
    for (const member& each : latest.away) {
        if (each.id == self) return membership_state::pending_voter;
    }
    if (!latest.votes(self)) return membership_state::settled;
    if (!may_vote) return membership_state::pending_voter;
    const member* before = committed.find(self);
    const bool voted = before != nullptr &&
                       (committed.joint ? before->old_role : before->role) == member_role::voter;
    return voted ? membership_state::settled : membership_state::being_promoted;
}

struct readiness_facts {
    // The readiness that follows from the node's phase alone. It is `ready` while the node is
    // serving.
    node_readiness::state by_phase = node_readiness::state::starting;
    membership_state membership = membership_state::unconfigured;
    // True if the node is the leader, or has recently heard from the leader that it knows.
    bool has_leader = false;
    // Remains true during an election of normal length, unlike `has_leader`.
    bool had_leader_recently = false;
    index_t leader_commit, applied;
    // True if the node has applied an entry of the current term. Until a new leader has committed
    // such an entry, its commit index may be out of date.
    bool applied_in_term = false;
};

// Derives a node's readiness from successive observations. Not thread-safe.
class readiness_tracker {
public:
    node_readiness::state update(instant now, const readiness_facts& facts) noexcept {
        const bool following = facts.by_phase == node_readiness::state::ready &&
                               facts.had_leader_recently && (facts.has_leader || caught_up_);
        if (following) {
            measure_lag(now, facts);
        } else {
            caught_up_ = false;
            round_began_ = never;
        }
        last_ = classify(facts, following);
        return last_;
    }

    // Returns true if the last update found that the node keeps up with a leader.
    bool is_caught_up() const noexcept { return caught_up_; }

private:
    void measure_lag(instant now, const readiness_facts& facts) noexcept {
        const auto round_done = [&] {
            return facts.applied_in_term && facts.applied >= round_target_;
        };
        if (round_began_ != never) {
            const duration took = now - round_began_;
            if (took > node_readiness::lag_max) caught_up_ = false;
            if (!round_done()) return;
            if (took <= node_readiness::lag_to_become_ready_max) caught_up_ = true;
        }
        round_began_ = now;
        round_target_ = facts.leader_commit;
        if (round_done()) caught_up_ = true;
    }

    node_readiness::state classify(const readiness_facts& facts, bool following) const noexcept {
        using node_readiness::state;
        if (facts.by_phase == state::stopped) return state::stopped;
        const bool unconfigured = facts.membership == membership_state::unconfigured;
        if (unconfigured && !facts.has_leader) return state::not_added;
        if (facts.by_phase != state::ready) return facts.by_phase;
        // Test for lag before testing for membership. A node that is catching up replays old
        // configurations, which might not list it.
        if (following && !caught_up_) return state::catching_up;
        if (unconfigured) return state::catching_up;
        if (facts.membership == membership_state::outside) return state::not_member;
        if (!following) return state::no_leader;
        // A learner that was ready stays ready during its promotion.
        const bool pending =
            facts.membership == membership_state::pending_voter ||
            (facts.membership == membership_state::being_promoted && last_ != state::ready);
        return pending ? state::not_voting : state::ready;
    }

    index_t round_target_;
    instant round_began_ = never;
    bool caught_up_ = false;
    node_readiness::state last_ = node_readiness::state::starting;
};

}  // namespace detail

RAFTKIT_NAMESPACE_END
