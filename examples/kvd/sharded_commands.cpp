// The local commands whose replies differ with --groups. CLUSTER shows every node as a master of
// the slots that it leads. Followers are not listed, because client libraries assume that a node is
// either a master or a replica.

#include <algorithm>
#include <map>

#include "info.hpp"
#include "local_commands.hpp"
#include "members.hpp"
#include "session.hpp"

namespace kvd {

namespace {

struct master {
    member_info node;
    std::vector<slot_range> ranges;
};

// Returns whether this node would not learn who leads `group`, because it is not a member.
bool is_outside_of(const raft_group& group, raftkit::node_id self) {
    const raftkit::configuration* members = group.membership();
    return group.removed || (!group.leader && (members == nullptr || !members->find(self)));
}

// Returns every node that is a member of a group, with the slots that it leads.
//
// This node claims the slots of a group without a leader. Some libraries cannot handle a gap in the
// table, and the last leader is probably dead. This node can redirect once a leader is elected.
std::map<raftkit::node_id, master> all_masters(session& client) {
    server& host = client.host();
    std::map<raftkit::node_id, master> masters;
    for (const raftkit::node_id id : host.node_ids())
        masters[id].node = {id, node_name(id), client.address_of(id), true, host.is_silent(id)};
    for (const raft_group* group : host.groups()) {
        if (is_outside_of(*group, host.values().id)) continue;
        const auto leader = masters.find(group->leader);
        master& owner = leader != masters.end() ? leader->second : masters[host.values().id];
        owner.ranges.push_back(group->slots);
    }
    return masters;
}

// Replies with an error, and returns true, if this node's slot table is useless. The client then
// keeps its own table, and asks another node.
bool reject_without_table(session& client) {
    const std::span<raft_group* const> groups = client.host().groups();
    const auto has_leader = [](const raft_group* each) { return bool(each->leader); };
    const raft_group* culprit = std::ranges::none_of(groups, has_leader) ? groups[0] : nullptr;
    for (const raft_group* each : groups) {
        if (is_outside_of(*each, client.host().values().id)) {
            client.answer().error(client.moved(*each, {}, 0));
            return true;
        }
        if (each->leader && !client.address_of(each->leader).known()) culprit = each;
    }
    if (culprit != nullptr) client.answer().error(client.moved(*culprit, culprit->leader, 0));
    return culprit != nullptr;
}

void list_slots(session& client) {
    if (reject_without_table(client)) return;
    std::map<unsigned, std::pair<slot_range, member_info>> owners;
    for (const auto& [id, each] : all_masters(client)) {
        for (const slot_range& range : each.ranges) owners[range.first] = {range, each.node};
    }
    reply_writer reply = client.answer();
    reply.array(owners.size());
    for (const auto& [first, row] : owners) write_slot_range(reply, row.first, {&row.second, 1});
}

void list_shards(session& client) {
    if (reject_without_table(client)) return;
    std::map<raftkit::node_id, master> masters = all_masters(client);
    std::erase_if(masters, [](const auto& each) { return !each.second.node.endpoint.known(); });
    reply_writer reply = client.answer();
    reply.array(masters.size());
    for (const auto& [id, each] : masters) write_shard(reply, each.ranges, {&each.node, 1});
}

void list_nodes(session& client) {
    std::string text;
    for (const auto& [id, each] : all_masters(client))
        text += node_line(client, each.node, {}, each.ranges);
    client.answer().verbatim(text);
}

void describe_cluster(session& client) {
    cluster_summary summary{.known_nodes = client.host().node_ids().size()};
    std::vector<raftkit::node_id> leaders;
    for (const raft_group* each : client.host().groups()) {
        (each->leader ? summary.slots_ok : summary.slots_failed) += each->slots.size();
        summary.epoch += each->status().term.value;
        if (each->leader && std::ranges::count(leaders, each->leader) == 0)
            leaders.push_back(each->leader);
    }
    summary.masters = leaders.size();
    client.answer().verbatim(cluster_info_text(summary));
}

void run_cluster(session& client, words args) {
    if (same_text(args[1], "slots")) return list_slots(client);
    if (same_text(args[1], "shards")) return list_shards(client);
    if (same_text(args[1], "nodes")) return list_nodes(client);
    if (same_text(args[1], "info")) return describe_cluster(client);
    do_cluster(client, args);
}

void run_raft(session& client, words args) {
    const auto is = [&](const char* subcommand) { return same_text(args[1], subcommand); };
    const bool covers_node = is("metrics") || is("reload") || is("tls") || is("found");
    const std::string name = "RAFT " + lower(args[1]);
    const std::string numbers = "from 1 to " + std::to_string(client.host().values().groups);
    if (client.group_argument.empty()) {
        if (covers_node) return do_raft(client, args);
        if (is("status")) return client.answer().verbatim(groups_section(client));
        if (is("snapshot")) return client.begin_snapshots();
        return client.answer().error("ERR with --groups, '" + name + "' needs a group number " +
                                     numbers + ", as in RAFT 1 " + std::string(args[1]) +
                                     ". RAFT STATUS lists the groups");
    }
    if (covers_node) {
        return client.answer().error("ERR '" + name + "' covers all groups: omit the group number");
    }
    const auto number = client.host().slots().parse_group(client.group_argument);
    if (!number) return client.answer().error("ERR the group number must be " + numbers);
    client.select_group(*number);
    do_raft(client, args);
}

void describe_role(session& client) {
    reply_writer reply = client.answer();
    reply.array(3);
    reply.bulk("master");
    reply.integer(0);
    reply.array(0);
}

}  // namespace

const char* sharded_refusal(const command_row& row) {
    if (row.local != &do_sentinel && row.local != &do_subscribe) return nullptr;
    return "ERR Sentinel mode and its notifications are not available with --groups, because each "
           "group has its own leader: connect in Redis Cluster mode";
}

void run_sharded(session& client, const command_row& row, words args) {
    if (row.local == &do_cluster) return run_cluster(client, args);
    if (row.local == &do_raft) return run_raft(client, args);
    if (row.local == &do_role) return describe_role(client);
    if (row.local == &do_snapshot) return client.begin_snapshots();
    row.local(client, args);
}

}  // namespace kvd
