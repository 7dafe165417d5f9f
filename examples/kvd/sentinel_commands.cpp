// Implements SENTINEL, so that client libraries in sentinel mode follow the leader automatically.
// Every node also acts as a sentinel on its client port. The replies have all of Redis's fields,
// because some libraries fail if one is missing.

#include <algorithm>
#include <string>
#include <vector>

#include "local_commands.hpp"
#include "members.hpp"
#include "server.hpp"
#include "session.hpp"

namespace kvd {

namespace {

using fields = std::vector<std::pair<const char*, std::string>>;

std::string milliseconds(raftkit::duration span) { return std::to_string(span.ns / 1'000'000); }

// Returns the fields of a SENTINEL reply that are the same for masters, replicas and sentinels.
// `kind` is "master", "slave" or "sentinel".
fields common_fields(session& client, const std::string& name, const member_info& member,
                     const char* kind) {
    const raftkit::duration timeout = client.host().values().election_max;
    const std::string last_reply_ms = member.unresponsive ? milliseconds(timeout) : "0";
    return {{"name", name},
            {"ip", member.endpoint.host},
            {"port", member.endpoint.port},
            {"runid", member.name},
            {"flags", std::string(kind) + (member.unresponsive ? ",s_down,disconnected" : "")},
            {"link-pending-commands", "0"},
            {"link-refcount", "1"},
            {"last-ping-sent", member.unresponsive ? last_reply_ms : "0"},
            {"last-ok-ping-reply", last_reply_ms},
            {"last-ping-reply", last_reply_ms},
            {"down-after-milliseconds", milliseconds(timeout)}};
}

void add_role(session& client, fields& list, const char* role) {
    list.insert(list.end(),
                {{"info-refresh", "0"},
                 {"role-reported", role},
                 {"role-reported-time", milliseconds(client.group().since_leader_changed())}});
}

fields master_fields(session& client, const member_info& leader) {
    const server& host = client.host();
    const raft_group& group = client.group();
    const std::size_t others = group.members().size() - 1;
    fields list = common_fields(client, host.values().cluster_name, leader, "master");
    add_role(client, list, "master");
    list.insert(list.end(), {{"config-epoch", std::to_string(group.status().term.value)},
                             {"num-slaves", std::to_string(others)},
                             {"num-other-sentinels", std::to_string(others)},
                             {"quorum", std::to_string(group.voters() / 2 + 1)},
                             {"failover-timeout", milliseconds(host.values().election_max)},
                             {"parallel-syncs", std::to_string(others)}});
    return list;
}

fields replica_fields(session& client, const member_info& member, const address& leader) {
    fields list = common_fields(client, member.endpoint.text(), member, "slave");
    add_role(client, list, "slave");
    const bool linked = !member.unresponsive && leader.known();
    list.insert(list.end(),
                {{"master-link-down-time", member.unresponsive ? list[8].second : "0"},
                 {"master-link-status", linked ? "ok" : "err"},
                 {"master-host", leader.host},
                 {"master-port", leader.port},
                 {"slave-priority", "100"},
                 {"slave-repl-offset", std::to_string(client.group().match_of(member.id))},
                 {"replica-announced", "1"}});
    return list;
}

fields sentinel_fields(session& client, const member_info& member) {
    fields list = common_fields(client, member.endpoint.text(), member, "sentinel");
    list.insert(list.end(), {{"last-hello-message", list[8].second},
                             {"voted-leader", "?"},
                             {"voted-leader-epoch", "0"}});
    return list;
}

void write_fields(reply_writer& reply, const fields& all) {
    reply.map(all.size());
    for (const auto& [name, value] : all) {
        reply.bulk(name);
        reply.bulk(value);
    }
}

// Implements SENTINEL CKQUORUM, with which monitoring checks that a new leader could be elected.
void check_quorum(session& self, const std::vector<member_info>& all) {
    const auto responsive = static_cast<std::size_t>(
        std::count_if(all.begin(), all.end(), [](const auto& each) { return !each.unresponsive; }));
    const std::string usable = std::to_string(responsive) + " usable Sentinels. ";
    if (responsive > all.size() / 2) {
        return self.answer().status("OK " + usable +
                                    "Quorum and failover authorization can be reached");
    }
    self.answer().error("NOQUORUM " + usable + "Not enough of them to elect a leader: " +
                        "restart the members that RAFT MEMBERS shows as silent");
}

}  // namespace

void do_sentinel(session& self, words args) {
    const auto is_subcommand = [&](const char* name) { return same_text(args[1], name); };
    if (is_subcommand("myid")) return self.answer().bulk(node_name(self.host().values().id));
    const std::vector<member_info> all = all_members(self);
    const member_info* const leader = !all.empty() && all[0].is_leader ? &all[0] : nullptr;
    if (is_subcommand("masters")) {
        const bool has_leader = leader != nullptr && leader->endpoint.known();
        reply_writer reply = self.answer();
        reply.array(has_leader ? 1 : 0);
        if (has_leader) write_fields(reply, master_fields(self, *leader));
        return;
    }
    const bool wants_address = is_subcommand("get-master-addr-by-name");
    const bool wants_leader = wants_address || is_subcommand("master");
    if (args[2] != self.host().values().cluster_name || (wants_leader && leader == nullptr)) {
        if (wants_address) return self.answer().null_array();
        const std::string& name = self.host().values().cluster_name;
        return self.answer().error(
            "ERR No such master with that name: " +
            (args[2] == name ? "no leader is known"
                             : "the name of this cluster is '" + name + "' (--cluster-name)"));
    }
    if (is_subcommand("ckquorum")) return check_quorum(self, all);
    if (wants_leader) {
        if (!leader->endpoint.known())
            return self.answer().error("ERR " + unknown_address(self.host(), leader->id));
        reply_writer reply = self.answer();
        if (!wants_address) return write_fields(reply, master_fields(self, *leader));
        reply.array(2);
        reply.bulk(leader->endpoint.host);
        return reply.bulk(leader->endpoint.port);
    }
    std::vector<fields> others;
    for (const member_info& each : all) {
        if (!each.endpoint.known()) continue;
        if (is_subcommand("sentinels")) {
            if (each.id != self.host().values().id) others.push_back(sentinel_fields(self, each));
        } else if (!each.is_leader) {
            const address leader_address = leader != nullptr ? leader->endpoint : address{"?", "0"};
            others.push_back(replica_fields(self, each, leader_address));
        }
    }
    reply_writer reply = self.answer();
    reply.array(others.size());
    for (const fields& each : others) write_fields(reply, each);
}

}  // namespace kvd
