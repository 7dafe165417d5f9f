// Implements CLUSTER, with which the cluster modes of client libraries follow the leader. Without
// --groups there is one shard: the leader owns all slots, and the other members are its replicas.
// sharded_commands.cpp uses the same reply formats.

#include <string>
#include <utility>
#include <vector>

#include "local_commands.hpp"
#include "members.hpp"
#include "server.hpp"
#include "session.hpp"

namespace kvd {

namespace {

std::int64_t port_number(const member_info& of) {
    std::int64_t port = 0;
    parse_integer(of.endpoint.port, port);
    return port;
}

// Replies with an error, and returns true, if this node cannot name the owner of the slots. Clients
// keep their slot table after an error, whereas an empty table leaves them no node to ask.
bool reject_without_owner(session& self, raftkit::node_id leader) {
    if (leader && self.address_of(leader).known()) return false;
    self.answer().error(self.moved(self.group(), leader, 0));
    return true;
}

void slots(session& self, raftkit::node_id leader) {
    if (reject_without_owner(self, leader)) return;
    reply_writer reply = self.answer();
    reply.array(1);
    write_slot_range(reply, {}, reachable_members(self));  // Clients may read from any of them.
}

void shards(session& self, raftkit::node_id leader) {
    if (reject_without_owner(self, leader)) return;
    reply_writer reply = self.answer();
    std::vector<member_info> all = all_members(self);
    std::erase_if(all, [](const auto& each) { return !each.endpoint.known(); });
    reply.array(1);
    write_shard(reply, {slot_range{}}, all);
}

// Operators need CLUSTER NODES during an outage, so it cannot fail. Like Valkey, it names the last
// owner of the slots until there is a new one.
void node_lines(session& self, raftkit::node_id leader) {
    std::vector<member_info> all = all_members(self);
    for (member_info& each : all) {
        if (leader || each.id != self.group().last_leader) continue;
        each.is_leader = true;
        leader = each.id;
    }
    std::string text;
    for (const member_info& each : all) {
        text += each.is_leader ? node_line(self, each, {}, {slot_range{}})
                               : node_line(self, each, leader, {});
    }
    self.answer().verbatim(text);
}

}  // namespace

void write_slot_range(reply_writer& reply, slot_range range, std::span<const member_info> nodes) {
    reply.array(2 + nodes.size());
    reply.integer(range.first);
    reply.integer(range.last);
    for (const member_info& each : nodes) {
        reply.array(4);
        reply.bulk(each.endpoint.host);
        reply.integer(port_number(each));
        reply.bulk(each.name);
        reply.array(0);
    }
}

void write_shard(reply_writer& reply, const std::vector<slot_range>& ranges,
                 std::span<const member_info> nodes) {
    reply.map(2);
    reply.bulk("slots");
    reply.array(2 * ranges.size());
    for (const slot_range& each : ranges) {
        reply.integer(each.first);
        reply.integer(each.last);
    }
    reply.bulk("nodes");
    reply.array(nodes.size());
    for (const member_info& each : nodes) {
        reply.map(7);
        reply.bulk("id");
        reply.bulk(each.name);
        reply.bulk("port");
        reply.integer(port_number(each));
        reply.bulk("ip");
        reply.bulk(each.endpoint.host);
        reply.bulk("endpoint");
        reply.bulk(each.endpoint.host);
        reply.bulk("role");
        reply.bulk(each.is_leader ? "master" : "replica");
        reply.bulk("replication-offset");
        reply.integer(0);
        reply.bulk("health");
        reply.bulk(each.unresponsive ? "failed" : "online");
    }
}

std::string node_line(session& client, const member_info& node, raftkit::node_id master,
                      const std::vector<slot_range>& ranges) {
    const bool is_self = node.id == client.host().values().id;
    const std::string bus_port = split_address(client.host().peer_address(node.id)).port;
    const bool known = node.endpoint.known();
    std::string line = node.name + " " + (known ? node.endpoint.text() : ":0") + "@" + bus_port +
                       " " + (is_self ? "myself," : "") + (node.is_leader ? "master" : "slave") +
                       (node.unresponsive ? ",fail" : "") + (known ? " " : ",noaddr ") +
                       (master ? node_name(master) : "-") + " 0 0 1 " +
                       (node.unresponsive ? "disconnected" : "connected");
    for (const slot_range& each : ranges) line += " " + each.text();
    return line + "\n";
}

std::string cluster_info_text(const cluster_summary& cluster) {
    std::string text;
    const auto add = [&](const char* name, const std::string& value) {
        text += std::string("cluster_") + name + ":" + value + "\r\n";
    };
    add("enabled", "1");
    add("state", cluster.slots_ok == slot_count ? "ok" : "fail");
    add("slots_assigned", std::to_string(slot_count));
    add("slots_ok", std::to_string(cluster.slots_ok));
    add("slots_pfail", "0");
    add("slots_fail", std::to_string(cluster.slots_failed));
    add("known_nodes", std::to_string(cluster.known_nodes));
    add("size", std::to_string(cluster.masters));
    add("current_epoch", std::to_string(cluster.epoch));
    add("my_epoch", std::to_string(cluster.epoch));
    return text;
}

void do_cluster(session& self, words args) {
    if (same_text(args[1], "myid")) return self.answer().bulk(node_name(self.host().values().id));
    if (same_text(args[1], "keyslot")) return self.answer().integer(key_slot(args[2]));
    const raftkit::node_status now = self.group().status();
    if (same_text(args[1], "slots")) return slots(self, now.leader);
    if (same_text(args[1], "shards")) return shards(self, now.leader);
    if (same_text(args[1], "nodes")) return node_lines(self, now.leader);
    self.answer().verbatim(cluster_info_text({.known_nodes = self.group().members().size(),
                                              .masters = 1,
                                              .slots_ok = now.leader ? slot_count : 0,
                                              .epoch = now.term.value}));
}

}  // namespace kvd
