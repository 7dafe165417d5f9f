#pragma once
// The two facts that groups_bench needs and that raftkit's public interface does not provide.

#include <raftkit/groups.hpp>
#include <raftkit/node/detail/compiled/impl/node.hpp>
#include <raftkit/node/hosting/rules.hpp>

namespace bench::groups {

// Tells the benchmark when each group has its preferred leader.
using raftkit::hosting::leader_priority;

// The fixed objects of one group: the node with its consensus core and its snapshot manager, and
// the objects that connect the node to the application and to the host.
template <class Machine>
constexpr std::size_t group_bytes() {
    using namespace raftkit::detail;
    using namespace raftkit::hosting;
    using parts =
        raftkit::node_parts<group_log, group_transport, machine_proxy, store_proxy, policies_proxy>;
    return sizeof(
               typed_node<group_log, group_transport, machine_proxy, store_proxy, policies_proxy>) +
           sizeof(snapshots_of<parts>) +
           sizeof(raftkit::node<group_log, group_transport, adapted_machine<Machine>,
                                raftkit::file_snapshots, raftkit::hosting::policies>) +
           sizeof(hosted_group);
}

}  // namespace bench::groups
