#pragma once
// The load figures in a node's status: how long commands wait, what they wait for, and how many
// have failed because of it.

#include <raftkit/base/instant.hpp>
#include <raftkit/concepts/observer.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace node_load {

/// The load of one node. The counters start at 0 when the node is opened.
struct report {
    /// How long a command that is submitted now is predicted to wait until it has been applied.
    duration predicted_delay;
    /// The resource for which commands wait longest, or `none` if the delay is short.
    bottleneck limited_by = bottleneck::none;
    /// True if a command was rejected for overload during the last second, and the queue has not
    /// drained since.
    bool overloaded = false;
    /// The number of commands that this node, or a remote client of it, has rejected because they
    /// would miss their timeouts.
    u64 rejected_commands = 0;
    /// The number of commands that timed out with `outcome_unknown` on this node.
    u64 expired_commands = 0;
    /// The number of commands that were rejected because the table of `exactly_once` was full.
    u64 session_table_rejections = 0;
};

/// Adds the load of a group to the `total` of its host. The counters are summed. The other fields
/// are those of the group with the longest delay, and overloaded groups take precedence.
constexpr void accumulate(report& total, const report& group) noexcept {
    total.rejected_commands += group.rejected_commands;
    total.expired_commands += group.expired_commands;
    total.session_table_rejections += group.session_table_rejections;
    const bool is_slower = group.predicted_delay > total.predicted_delay;
    if (!(group.overloaded == total.overloaded ? is_slower : group.overloaded)) return;
    total.predicted_delay = group.predicted_delay;
    total.limited_by = group.limited_by;
    total.overloaded = group.overloaded;
}

}  // namespace node_load

RAFTKIT_NAMESPACE_END
