#pragma once
// The reasons for rejecting a connection. The rejecting node sends the reason in the last message
// of the connection, so that both nodes can log it.

#include <raftkit/base/ordinal.hpp>

RAFTKIT_NAMESPACE_BEGIN

/// The reason for which a node rejected a connection. The values are part of the wire format.
enum class refusal_reason : u8 {
    /// The peer belongs to another cluster.
    other_cluster,
    /// The peer belongs to another Raft group.
    other_group,
    /// The node at the dialled address has another id than the dialling node expected.
    wrong_target,
    /// The peer presented a different data directory than the one that is known for its node id,
    /// for example because its disk was replaced.
    other_incarnation,
    /// The peer has this node's id or no id, or two running nodes share the peer's id.
    own_id,
    /// The peer sent invalid data. This reason is never sent to the peer; the connection is just
    /// closed.
    garbage,
    /// The nodes have no protocol version in common. This reason is never sent to a peer that
    /// supports only version 1, which would treat it as an invalid frame.
    other_version,
    /// The peer could not be authenticated. This reason is sent only over a secured stream.
    certificate
};

namespace hosting {
/// The reason for a rejection between a host of many Raft groups and a single node. It is not an
/// enumerator, so that an application's `switch` over all enumerators of 0.2 stays complete.
inline constexpr refusal_reason host_and_node{8};
}  // namespace hosting

/// Returns a static description of `reason`, in which "it" means the rejected peer. Thread-safe.
constexpr const char* text_of(refusal_reason reason) noexcept {
    switch (reason) {
        case refusal_reason::other_cluster: return "it belongs to another cluster";
        case refusal_reason::other_group: return "it belongs to another group";
        case refusal_reason::wrong_target: return "the address belongs to another node";
        case refusal_reason::other_incarnation:
            return "it has a different data directory than before";
        case refusal_reason::own_id: return "it has the same id as this node";
        case refusal_reason::garbage: return "it sent corrupt data";
        case refusal_reason::other_version:
            return "it has no protocol version in common with this node";
        case refusal_reason::certificate: return "it could not be authenticated";
    }
    if (reason == hosting::host_and_node)
        return "a host of many groups cannot connect to a single node";
    return "a reason code that this version does not know";
}

RAFTKIT_NAMESPACE_END
