#pragma once
// The values that a node exchanges with a transport that many Raft groups share. Such a transport
// merges the heartbeats of idle groups into one batch per peer, and limits how much each connection
// may queue.

#include <raftkit/base/instant.hpp>
#include <raftkit/core/types.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace core {

/// The part of a node's state that lets its host send and answer heartbeats without polling it.
struct heartbeat_state {
    enum class kind : u8 {
        /// The node sends and answers its own heartbeats.
        none,
        /// The host may accept a batched heartbeat that matches `leader`, `term` and `commit`.
        follower,
        /// The host sends the heartbeats of this node to the peers that it can reach.
        idle_leader
    };

    kind role = kind::none;
    node_id leader;
    term_t term;
    index_t commit;

    friend constexpr bool operator==(const heartbeat_state&,
                                     const heartbeat_state&) noexcept = default;
};

/// Reports that the host received a batched heartbeat from `peer`, or the reply to one, at `at`.
struct peer_heard {
    node_id peer;
    term_t term;
    instant at;
    /// False if the peer rejected the heartbeat. The leader then resumes ordinary heartbeats.
    bool accepted = true;
};

/// Reports whether the connection to `peer` has too many unsent bytes to take more entries.
struct peer_congested {
    node_id peer;
    bool congested = false;
};

}  // namespace core

RAFTKIT_NAMESPACE_END
