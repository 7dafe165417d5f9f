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

std::string milliseconds(raftkit::duration of) { return std::to_string(of.ns / 1'000'000); }

// Returns the fields of a SENTINEL reply that are the same for masters, replicas and sentinels.
// `kind` is "master", "slave" or "sentinel".
fields fields_of(session& by, const std::string& name, const shown_member& of, const char* kind) {
    const raftkit::duration patience = by.host().values().election_max;
    const std::string heard = of.silent ? milliseconds(patience) : "0";
    return {{"name", name},
            {"ip", of.at.host},
            {"port", of.at.port},
            {"runid", of.name},
            {"flags", std::string(kind) + (of.silent ? ",s_down,disconnected" : "")},
            {"link-pending-commands", "0"},
            {"link-refcount", "1"},
            {"last-ping-sent", of.silent ? heard : "0"},
            {"last-ok-ping-reply", heard},
            {"last-ping-reply", heard},
            {"down-after-milliseconds", milliseconds(patience)}};
}

void add_role(session& by, fields& to, const char* role) {
    to.insert(to.end(), {{"info-refresh", "0"},
                         {"role-reported", role},
                         {"role-reported-time", milliseconds(by.host().since_leader_changed())}});
}

fields master_fields(session& by, const shown_member& leader) {
    const server& host = by.host();
    const std::size_t others = host.members().size() - 1;
    fields made = fields_of(by, host.values().cluster_name, leader, "master");
    add_role(by, made, "master");
    made.insert(made.end(), {{"config-epoch", std::to_string(host.status().term.value)},
                             {"num-slaves", std::to_string(others)},
                             {"num-other-sentinels", std::to_string(others)},
                             {"quorum", std::to_string(host.voters() / 2 + 1)},
                             {"failover-timeout", milliseconds(host.values().election_max)},
                             {"parallel-syncs", std::to_string(others)}});
    return made;
}

fields replica_fields(session& by, const shown_member& of, const address& leader) {
    fields made = fields_of(by, of.at.text(), of, "slave");
    add_role(by, made, "slave");
    const bool linked = !of.silent && leader.known();
    made.insert(made.end(), {{"master-link-down-time", of.silent ? made[8].second : "0"},
                             {"master-link-status", linked ? "ok" : "err"},
                             {"master-host", leader.host},
                             {"master-port", leader.port},
                             {"slave-priority", "100"},
                             {"slave-repl-offset", std::to_string(by.host().match_of(of.id))},
                             {"replica-announced", "1"}});
    return made;
}

fields sentinel_fields(session& by, const shown_member& of) {
    fields made = fields_of(by, of.at.text(), of, "sentinel");
    made.insert(made.end(), {{"last-hello-message", made[8].second},
                             {"voted-leader", "?"},
                             {"voted-leader-epoch", "0"}});
    return made;
}

void write(reply_writer& reply, const fields& all) {
    reply.map(all.size());
    for (const auto& [name, value] : all) {
        reply.bulk(name);
        reply.bulk(value);
    }
}

// Implements SENTINEL CKQUORUM, with which monitoring checks that a new leader could be elected.
void check_quorum(session& self, const std::vector<shown_member>& all) {
    const auto answering = static_cast<std::size_t>(
        std::count_if(all.begin(), all.end(), [](const auto& each) { return !each.silent; }));
    const std::string usable = std::to_string(answering) + " usable Sentinels. ";
    if (answering > all.size() / 2) {
        return self.answer().status("OK " + usable +
                                    "Quorum and failover authorization can be reached");
    }
    self.answer().error("NOQUORUM " + usable + "Not enough of them to elect a leader: " +
                        "restart the members that RAFT MEMBERS shows as silent");
}

}  // namespace

void do_sentinel(session& self, words args) {
    const auto asks = [&](const char* name) { return same_text(args[1], name); };
    if (asks("myid")) return self.answer().bulk(node_name(self.host().values().id));
    const std::vector<shown_member> all = all_members(self);
    const shown_member* const leader = !all.empty() && all[0].leads ? &all[0] : nullptr;
    if (asks("masters")) {
        const bool there = leader != nullptr && leader->at.known();
        reply_writer reply = self.answer();
        reply.array(there ? 1 : 0);
        if (there) write(reply, master_fields(self, *leader));
        return;
    }
    const bool asks_address = asks("get-master-addr-by-name");
    const bool asks_leader = asks_address || asks("master");
    if (args[2] != self.host().values().cluster_name || (asks_leader && leader == nullptr)) {
        if (asks_address) return self.answer().null_array();
        const std::string& name = self.host().values().cluster_name;
        return self.answer().error(
            "ERR No such master with that name: " +
            (args[2] == name ? "no leader is known"
                             : "the name of this cluster is '" + name + "' (--cluster-name)"));
    }
    if (asks("ckquorum")) return check_quorum(self, all);
    if (asks_leader) {
        if (!leader->at.known())
            return self.answer().error("ERR " + unknown_address(self.host(), leader->id));
        reply_writer reply = self.answer();
        if (!asks_address) return write(reply, master_fields(self, *leader));
        reply.array(2);
        reply.bulk(leader->at.host);
        return reply.bulk(leader->at.port);
    }
    std::vector<fields> others;
    for (const shown_member& each : all) {
        if (!each.at.known()) continue;
        if (asks("sentinels")) {
            if (each.id != self.host().values().id) others.push_back(sentinel_fields(self, each));
        } else if (!each.leads) {
            const address above = leader != nullptr ? leader->at : address{"?", "0"};
            others.push_back(replica_fields(self, each, above));
        }
    }
    reply_writer reply = self.answer();
    reply.array(others.size());
    for (const fields& each : others) write(reply, each);
}

}  // namespace kvd
