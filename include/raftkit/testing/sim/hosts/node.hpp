#pragma once
// The one node type that all groups of a simulation of hosts use.

#include <raftkit/node/node.hpp>
#include <raftkit/policy/snapshot_quota.hpp>
#include <raftkit/testing/sim/detail/gate.hpp>
#include <raftkit/testing/sim/hosts/handles.hpp>
#include <raftkit/testing/sim/member_options.hpp>
#include <raftkit/testing/sim/switched_machine.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace testing {

class sim_replica;

struct hosted_sim_policies : sim_policies {
    snapshot_quota quota;
    gated_executor<sim_apply_thread> apply_on;
    gated_executor<sim_executor> work_on;
};

/// A hosted node whose polls pass through its sim_replica, which runs the checks.
class hosted_sim_node : public node<observed_group_log, observed_group_transport, switched_machine,
                                    observed_snapshots, hosted_sim_policies> {
public:
    using node::node;

    instant poll(instant now) noexcept;
    instant poll_unchecked(instant now) noexcept { return node::poll(now); }

    sim_replica* replica = nullptr;
};

}  // namespace testing

RAFTKIT_NAMESPACE_END
