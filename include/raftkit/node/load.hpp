#pragma once
// The load figures in a node's status: how long commands wait, what they wait for, and how many
// have failed because of it.

#include <raftkit/base/instant.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace node_load {

/// The resource that limits the rate of commands.
enum class bottleneck : u8 {
    none,     ///< Commands are not queueing.
    apply,    ///< Committed commands wait for this node's state machine.
    disk,     ///< Commands wait for this node's log.
    network,  ///< Commands wait for the other members: for the links to them, or for their disks.
};

/// Returns the name of the enumerator, as the status page and the metrics show it.
constexpr const char* name_of(bottleneck resource) noexcept {
    switch (resource) {
        case bottleneck::none: return "none";
        case bottleneck::apply: return "apply";
        case bottleneck::disk: return "disk";
        case bottleneck::network: return "network";
    }
    return "?";
}

/// The load of one node. The counters start at 0 when the node is opened.
struct report {
    /// How long a command that is submitted now is predicted to wait until it has been applied.
    duration predicted_delay;
    /// The resource for which commands wait longest, or `none` if the delay is short.
    bottleneck limited_by = bottleneck::none;
    /// True if this node has rejected a command for overload during the last second.
    bool overloaded = false;
    /// The number of commands that this node has rejected because they would miss their timeouts.
    u64 rejected_commands = 0;
    /// The number of commands that timed out with `outcome_unknown` on this node.
    u64 expired_commands = 0;
    /// The number of commands that were rejected because the table of `exactly_once` was full.
    u64 session_table_rejections = 0;
};

}  // namespace node_load

RAFTKIT_NAMESPACE_END
