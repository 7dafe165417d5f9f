#include "group_status.hpp"

#include <serving/clients/client_advice.hpp>

namespace kvd {

monitoring::readiness_report groups_readiness(server& host, const raftkit::node_status& now) {
    if (now.ready()) return {true, name_of(now.readiness), ""};
    return {false, name_of(now.readiness),
            "in group " + std::to_string(now.group) + ", " + monitoring::why_not_ready(now) +
                serving::first_start_suffix(host.values(), now)};
}

void describe_groups(server& host, const serving::channel& asks, monitoring::overview& page) {
    page.is_host = page.has_slots = true;
    page.join = serving::join_steps_of(host.values());
    for (const raft_group* each : host.groups()) {
        monitoring::overview::group& row = page.add_group(each->status(), each->snapshot_sends());
        row.slot_range = each->slots.text();
        row.keys = each->data().values().size();
        for (const auto& [id, role] : each->members())
            (each->membership()->votes(id) ? row.voters : row.learners).push_back(id);
    }
    for (const raftkit::node_id id : host.node_ids()) {
        monitoring::overview::member& node = page.members.emplace_back();
        node.id = id;
        node.address = host.peer_address(id);
        node.client_address = host.client_address(id, asks);
        node.unresponsive = host.is_silent(id);
    }
}

}  // namespace kvd
