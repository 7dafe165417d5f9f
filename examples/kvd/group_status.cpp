#include "group_status.hpp"

#include <serving/clients/client_advice.hpp>

namespace kvd {

namespace {

serving::overview::group describe_group(const raft_group& group, const raftkit::node_status& now) {
    serving::overview::group row;
    row.number = group.number;
    row.slots = group.slots.text();
    row.leader = now.leader;
    for (const auto& [id, role] : group.members())
        (role == "voter" ? row.voters : row.learners).push_back(id);
    row.term = now.term.value;
    row.commit = now.commit.value;
    row.applied = now.applied.value;
    row.keys = group.data().values().size();
    row.readiness = now.readiness;
    row.diverged = now.divergences != 0;
    return row;
}

}  // namespace

raftkit::node_status least_ready_status(server& host) {
    for (const raft_group* each : host.groups()) {
        if (const raftkit::node_status now = each->status(); !now.ready()) return now;
    }
    return host.group(1).status();
}

serving::readiness_report groups_readiness(server& host) {
    const raftkit::node_status now = least_ready_status(host);
    if (now.ready()) return {true, name_of(now.readiness), ""};
    return {false, name_of(now.readiness),
            "in group " + std::to_string(now.group) + ", " + serving::why_not_ready(now) +
                serving::first_start_suffix(host.values(), now)};
}

void describe_groups(server& host, const serving::channel& asks, serving::overview& page) {
    page.status = least_ready_status(host);
    page.status.snapshot_bytes = page.status.snapshots_kept = 0;
    page.join = serving::join_steps_of(host.values());
    for (const raft_group* each : host.groups()) {
        serving::overview one;
        one.status = each->status();
        one.add_progress(each->snapshot_sends());
        for (serving::overview::transfer& transfer : one.transfers) {
            transfer.group = each->number;
            page.transfers.push_back(transfer);
        }
        page.status.snapshot_bytes += one.status.snapshot_bytes;
        page.status.snapshots_kept += one.status.snapshots_kept;
        page.groups.push_back(describe_group(*each, one.status));
    }
    for (const raftkit::node_id id : host.node_ids()) {
        serving::overview::member& node = page.members.emplace_back();
        node.id = id;
        node.address = host.peer_address(id);
        node.client_address = host.client_address(id, asks);
        node.unresponsive = host.is_silent(id);
    }
}

}  // namespace kvd
