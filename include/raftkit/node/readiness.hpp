#pragma once
// The states of a node's readiness, and the limits on its lag. A load balancer may send requests to
// a ready node. During a rolling replacement, the next node may be stopped once the previous one is
// ready. The rules are in docs/reference/status.md.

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

RAFTKIT_NAMESPACE_END
