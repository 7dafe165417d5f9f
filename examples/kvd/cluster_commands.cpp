// CLUSTER: what makes the cluster modes of client libraries follow the leader by themselves. There
// is one shard: all slots belong to the leader, the others are its replicas.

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
    self.answer().error(self.moved(leader, 0));
    return true;
}

void slots(session& self, raftkit::node_id leader) {
    if (reject_without_owner(self, leader)) return;
    reply_writer reply = self.answer();
    const std::vector<member_info> all = reachable_members(self);  // clients read from any of them
    reply.array(1);
    reply.array(2 + all.size());
    reply.integer(0);
    reply.integer(16383);
    for (const member_info& each : all) {
        reply.array(4);
        reply.bulk(each.endpoint.host);
        reply.integer(port_number(each));
        reply.bulk(each.name);
        reply.array(0);
    }
}

void shards(session& self, raftkit::node_id leader) {
    if (reject_without_owner(self, leader)) return;
    reply_writer reply = self.answer();
    std::vector<member_info> all = all_members(self);
    std::erase_if(all, [](const auto& each) { return !each.endpoint.known(); });
    reply.array(1);
    reply.map(2);
    reply.bulk("slots");
    reply.array(2);
    reply.integer(0);
    reply.integer(16383);
    reply.bulk("nodes");
    reply.array(all.size());
    for (const member_info& each : all) {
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

// Operators need CLUSTER NODES during an outage, so it cannot fail. Like Valkey, it names the last
// owner of the slots until there is a new one.
void node_lines(session& self, raftkit::node_id leader) {
    std::vector<member_info> all = all_members(self);
    for (member_info& each : all) {
        if (leader || each.id != self.host().last_leader()) continue;
        each.is_leader = true;
        leader = each.id;
    }
    std::string text;
    for (const member_info& each : all) {
        const bool me = each.id == self.host().values().id;
        std::string bus = split_address(self.host().peer_address(each.id)).port;
        const bool known = each.endpoint.known();
        text += each.name + " " + (known ? each.endpoint.text() : ":0") + "@" + bus + " " +
                (me ? "myself," : "") + (each.is_leader ? "master" : "slave") +
                (each.unresponsive ? ",fail" : "") + (known ? " " : ",noaddr ") +
                (each.is_leader || !leader ? std::string("-") : node_name(leader)) + " " +
                "0 0 1 " + (each.unresponsive ? "disconnected" : "connected") +
                (each.is_leader ? " 0-16383" : "") + "\n";
    }
    self.answer().verbatim(text);
}

void cluster_info(session& self, const raftkit::node_status& now) {
    std::string text = "cluster_enabled:1\r\ncluster_state:";
    text += now.leader ? "ok" : "fail";
    text += "\r\ncluster_slots_assigned:16384\r\ncluster_slots_ok:";
    text += now.leader ? "16384" : "0";
    text += "\r\ncluster_slots_pfail:0\r\ncluster_slots_fail:0\r\ncluster_known_nodes:";
    text += std::to_string(self.host().members().size());
    text += "\r\ncluster_size:1\r\ncluster_current_epoch:" + std::to_string(now.term.value);
    text += "\r\ncluster_my_epoch:" + std::to_string(now.term.value) + "\r\n";
    self.answer().verbatim(text);
}

}  // namespace

void do_cluster(session& self, words args) {
    const raftkit::node_status now = self.host().status();
    if (same_text(args[1], "slots")) return slots(self, now.leader);
    if (same_text(args[1], "shards")) return shards(self, now.leader);
    if (same_text(args[1], "nodes")) return node_lines(self, now.leader);
    if (same_text(args[1], "info")) return cluster_info(self, now);
    if (same_text(args[1], "myid")) return self.answer().bulk(node_name(self.host().values().id));
    self.answer().integer(key_slot(args[2]));  // CLUSTER KEYSLOT
}

}  // namespace kvd
