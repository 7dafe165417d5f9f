#include "local_commands.hpp"

#include <algorithm>

#include <serving/member_changes.hpp>

#include "info.hpp"
#include "members.hpp"
#include "server.hpp"
#include "session.hpp"

namespace kvd {

namespace {

constexpr const char* server_name = "redis";  // what client libraries look for in HELLO
constexpr const char* server_version = "7.0.15";

void hello_reply(session& self) {
    reply_writer reply = self.answer();
    const bool is_master =
        self.host().is_sharded() || self.group().status().role == raftkit::role_kind::leader;
    reply.map(7);
    reply.bulk("server");
    reply.bulk(server_name);
    reply.bulk("version");
    reply.bulk(server_version);
    reply.bulk("proto");
    reply.integer(self.protocol);
    reply.bulk("id");
    reply.integer(static_cast<std::int64_t>(self.id()));
    reply.bulk("mode");
    reply.bulk("cluster");
    reply.bulk("role");
    reply.bulk(is_master ? "master" : "replica");
    reply.bulk("modules");
    reply.array(0);
}

// Names go into lists of clients, a line each.
const char* name_error(std::string_view name) {
    const bool printable =
        std::all_of(name.begin(), name.end(), [](char c) { return c > ' ' && c <= '~'; });
    return printable ? nullptr
                     : "ERR Client names cannot contain spaces, newlines or special characters.";
}

// RAFT ADD id address [VOTER], PROMOTE id [FORCE], REMOVE id [FORCE]: one member of the list.
void change_members(session& self, words args) {
    const raft_group& group = self.group();
    if (!group.leading) return self.answer().error(self.moved(group, group.status().leader, 0));
    std::int64_t number = 0;
    if (!parse_integer(args[2], number) || number <= 0)
        return self.answer().error("ERR the member id must be a positive integer");
    const bool adds = same_text(args[1], "add");
    const bool force = !adds && args.size() == 4 && same_text(args[3], "force");
    if (!adds && !force && args.size() > 3) {
        return self.answer().error("ERR only FORCE may follow the id, not '" +
                                   std::string(args[3]) + "'");
    }
    const bool voter = adds && args.size() == 5 && same_text(args[4], "voter");
    if (adds && !voter && args.size() > 4) {
        return self.answer().error("ERR only VOTER may follow the address, not '" +
                                   std::string(args.back().substr(0, 128)) + "'");
    }
    if (voter && group.status().level == 1) {
        return self.answer().error("ERR VOTER needs feature level 2: send " + group.raft_command() +
                                   " LEVEL 2 first, or omit VOTER and send " +
                                   group.raft_command() + " PROMOTE when the node has caught up");
    }
    const raftkit::node_id id{static_cast<raftkit::u64>(number)};
    raftkit::configuration next = *group.membership();
    using enum raftkit::server_tools::member_edit;
    const auto how = voter                           ? add_voter
                     : adds                          ? add
                     : same_text(args[1], "promote") ? promote
                                                     : remove;
    const std::string why = serving::edit_members(next, how, id, std::string(adds ? args[3] : ""));
    if (!why.empty()) return self.answer().error("ERR " + why);
    self.begin_change(std::move(next), force);
}

// RAFT REPLACE id new-id [address]
void replace_member(session& self, words args) {
    const raft_group& group = self.group();
    if (args.size() > 5) return self.answer().error(wrong_arity("raft|replace"));
    if (!group.leading) return self.answer().error(self.moved(group, group.status().leader, 0));
    std::int64_t gone = 0, fresh = 0;
    if (!parse_integer(args[2], gone) || !parse_integer(args[3], fresh) || gone <= 0 || fresh <= 0)
        return self.answer().error(
            "ERR the ids of the old and the new member must be positive integers");
    const raftkit::node_id id{static_cast<raftkit::u64>(fresh)};
    const std::string address(args.size() == 5 ? args[4] : "");
    const std::string why = serving::check_replacement(*group.membership(), id, address);
    if (!why.empty()) return self.answer().error("ERR " + why);
    self.begin_replacement({static_cast<raftkit::u64>(gone)}, id, address);
}

// Members come and go while nodes run, so where clients reach them may be told to those, too.
void set_config(session& self, std::string_view name, const std::string& value) {
    const bool tls = same_text(name, "tls-client-peers");
    if (!tls && !same_text(name, "client-peers")) {
        return self.answer().error(
            "ERR CONFIG SET supports only client-peers and tls-client-peers, not '" +
            std::string(name.substr(0, 128)) +
            "': the other settings are start-up options (see kvd --help)");
    }
    const std::string why = self.host().change_client_peers(value, tls);
    if (!why.empty()) return self.answer().error("ERR " + lower(name) + ": " + why);
    self.answer().status("OK");
}

}  // namespace

void do_quit(session& self, words) {
    self.answer().status("OK");
    self.close_after_replies();
}

void do_reset(session& self, words) {
    self.reset();
    self.answer().status("RESET");
}

void do_hello(session& self, words args) {
    int protocol = self.protocol;
    std::string name = self.name;
    words login;
    std::size_t at = 1;
    if (args.size() > 1) {
        std::int64_t wanted = 0;
        if (!parse_integer(args[1], wanted)) {
            return self.answer().error("ERR Protocol version is not an integer or out of range");
        }
        if (wanted != 2 && wanted != 3)
            return self.answer().error("NOPROTO unsupported protocol version");
        protocol = static_cast<int>(wanted);
        at = 2;
    }
    for (; at < args.size(); ++at) {
        if (same_text(args[at], "setname") && at + 1 < args.size()) {
            name = std::string(args[++at]);
            if (const char* why = name_error(name)) return self.answer().error(why);
        } else if (same_text(args[at], "auth") && at + 2 < args.size()) {
            login = args.subspan(at + 1, 2);
            at += 2;
        } else {
            return self.answer().error("ERR Syntax error in HELLO option '" +
                                       std::string(args[at]) + "'");
        }
    }
    const auto greet = [&self, protocol, name] {
        self.protocol = protocol;
        self.name = name;
        hello_reply(self);
    };
    if (!login.empty()) return self.log_in(login[0], login[1], greet);
    if (self.who.current_role() != serving::role::none) return greet();
    self.answer().error(
        "NOAUTH HELLO must be called with the client already authenticated, otherwise the HELLO "
        "AUTH <user> <pass> option can be used to authenticate the client and select the RESP "
        "protocol version at the same time");
}

void do_readonly(session& self, words) {
    self.readonly = true;
    self.answer().status("OK");
}

void do_readwrite(session& self, words) {
    self.readonly = false;
    self.answer().status("OK");
}

void do_client(session& self, words args) {
    if (same_text(args[1], "setinfo")) {
        return self.answer().status("OK");
    }
    if (same_text(args[1], "setname")) {
        if (const char* why = name_error(args[2])) return self.answer().error(why);
        self.name = std::string(args[2]);
        return self.answer().status("OK");
    }
    if (same_text(args[1], "getname")) {
        if (self.name.empty()) return self.answer().null();
        return self.answer().bulk(self.name);
    }
    self.answer().integer(static_cast<std::int64_t>(self.id()));
}

void do_command(session& self, words args) {
    if (args.size() == 1) {
        reply_writer reply = self.answer();
        reply.array(command_table().size());
        for (const command_row& row : command_table()) describe(row, reply);
        return;
    }
    if (same_text(args[1], "count")) {
        return self.answer().integer(static_cast<std::int64_t>(command_table().size()));
    }
    if (same_text(args[1], "docs")) return self.answer().map(0);
    reply_writer reply = self.answer();  // COMMAND INFO
    reply.array(args.size() - 2);
    for (const std::string_view name : args.subspan(2)) {
        const command_row* row = find_command(name);
        if (row != nullptr) {
            describe(*row, reply);
        } else {
            reply.null();
        }
    }
}

void do_config(session& self, words args) {
    if (same_text(args[1], "set")) return set_config(self, args[2], std::string(args[3]));
    const auto list_of = [](const std::map<raftkit::node_id, std::string>& places) {
        std::string text;
        for (const auto& [id, place] : places)
            text += (text.empty() ? "" : ",") + std::to_string(id.value) + "=" + place;
        return text;
    };
    const std::pair<std::string, std::string> known[] = {
        {"appendonly", "yes"},
        {"appendfsync", "always"},
        {"client-peers", list_of(self.host().values().client_peers)},
        {"databases", "1"},
        {"maxclients", std::to_string(self.host().clients_max())},
        {"maxmemory", std::to_string(self.host().values().max_memory)},
        {"maxmemory-clients", std::to_string(self.host().values().client_memory)},
        {"proto-max-bulk-len", std::to_string(self.host().values().value_bytes_max)},
        {"save", ""},
        {"tcp-keepalive", std::to_string(self.host().values().keepalive_seconds)},
        {"timeout", std::to_string(self.host().values().idle_seconds)},
        {"tls-client-peers", list_of(self.host().values().protection.client_peers)}};
    std::vector<const std::pair<std::string, std::string>*> found;
    for (const auto& each : known) {
        for (const std::string_view pattern : args.subspan(2)) {
            if (!glob_matches(lower(pattern), each.first)) continue;
            found.push_back(&each);
            break;
        }
    }
    reply_writer reply = self.answer();
    reply.map(found.size());
    for (const auto* each : found) {
        reply.bulk(each->first);
        reply.bulk(each->second);
    }
}

void do_info(session& self, words args) {
    self.answer().verbatim(info_text(self, args.subspan(1)));
}

void do_role(session& self, words) {
    const raftkit::node_status now = self.group().status();
    reply_writer reply = self.answer();
    if (now.role == raftkit::role_kind::leader) {
        std::vector<member_info> replicas = all_members(self);
        std::erase_if(replicas,
                      [](const auto& each) { return each.is_leader || each.unresponsive; });
        reply.array(3);
        reply.bulk("master");
        reply.integer(static_cast<std::int64_t>(now.commit.value));
        reply.array(replicas.size());
        for (const member_info& each : replicas) {
            reply.array(3);
            reply.bulk(each.endpoint.host);
            reply.bulk(each.endpoint.port);
            reply.bulk(std::to_string(self.group().match_of(each.id)));
        }
        return;
    }
    const auto [host, port] = now.leader ? self.address_of(now.leader) : address{"", "0"};
    reply.array(5);
    reply.bulk("slave");
    reply.bulk(host);
    std::int64_t number = 0;
    parse_integer(port, number);
    reply.integer(number);
    reply.bulk(now.leader ? "connected" : "connect");
    reply.integer(static_cast<std::int64_t>(now.applied.value));
}

void do_shutdown(session& self, words args) {
    for (const std::string_view each : args.subspan(1)) {
        const bool known = same_text(each, "nosave") || same_text(each, "save") ||
                           same_text(each, "now") || same_text(each, "force");
        if (!known) return self.answer().error("ERR syntax error");
    }
    self.host().stop_by("SHUTDOWN");
    self.close_after_replies();  // as Redis does: the end of the connection is the answer
}

void do_multi(session& self, words) {
    if (self.in_transaction()) return self.answer().error("ERR MULTI calls can not be nested");
    self.begin_transaction();
    self.answer().status("OK");
}

void do_exec(session& self, words) {
    if (!self.in_transaction()) return self.answer().error("ERR EXEC without MULTI");
    self.run_transaction();
}

void do_discard(session& self, words) {
    if (!self.in_transaction()) return self.answer().error("ERR DISCARD without MULTI");
    self.drop_transaction();
    self.answer().status("OK");
}

namespace {

void do_level(session& self, words args, const raftkit::node_status& agreed) {
    const raftkit::u32 now = agreed.level;
    if (args.size() > 3) return self.answer().error(wrong_arity("raft|level"));
    if (args.size() == 2) return self.answer().integer(now);
    std::int64_t wanted = 0;
    constexpr raftkit::u32 newest = raftkit::core::level_newest;
    if (!parse_integer(args[2], wanted) || wanted < 1 || wanted > newest)
        return self.answer().error("ERR RAFT LEVEL: this version supports feature levels 1 to " +
                                   std::to_string(newest));
    if (wanted == now && (now == 1 || self.group().has_all_features()))
        return self.answer().status("OK");
    if (wanted >= now) return self.begin_raise();
    self.answer().error("ERR RAFT LEVEL: the cluster is at feature level " + std::to_string(now) +
                        ", and the level cannot be lowered. To downgrade, start a new cluster from "
                        "the output of inspect export --level 1");
}

}  // namespace

void do_raft(session& self, words args) {
    const raftkit::node_status now = self.group().status();
    if (same_text(args[1], "status")) return self.answer().verbatim(raft_section(self));
    if (same_text(args[1], "metrics")) return self.answer().verbatim(self.host().metrics());
    if (same_text(args[1], "reload")) return self.begin_reload();
    if (same_text(args[1], "tls")) {
        const std::string_view section = "protection";
        return self.answer().verbatim(info_text(self, {&section, 1}));
    }
    if (same_text(args[1], "leader")) {
        return self.answer().integer(static_cast<std::int64_t>(now.leader.value));
    }
    if (same_text(args[1], "members")) {
        reply_writer reply = self.answer();
        const std::vector<std::string> lines = member_lines(self);
        reply.array(lines.size());
        for (const std::string& each : lines) reply.bulk(each);
        return;
    }
    if (same_text(args[1], "snapshot")) return self.begin_snapshot();
    if (same_text(args[1], "found")) {
        const std::string why = self.host().found_cluster();
        if (why.empty()) return self.answer().status("OK");
        return self.answer().error("ERR RAFT FOUND: " + why);
    }
    if (same_text(args[1], "level")) return do_level(self, args, now);
    if (same_text(args[1], "replace")) return replace_member(self, args);
    if (!same_text(args[1], "transfer")) return change_members(self, args);
    std::int64_t to = 0;  // RAFT TRANSFER
    if (args.size() > 3) return self.answer().error(wrong_arity("raft|transfer"));
    if (args.size() == 3 && (!parse_integer(args[2], to) || to <= 0)) {
        return self.answer().error("ERR RAFT TRANSFER: the member id must be a positive integer");
    }
    self.begin_transfer({static_cast<raftkit::u64>(to)});
}

void do_subscribe(session& self, words args) {
    reply_writer reply = self.answer();
    self.subscribed.execute(args, reply);
}

void do_snapshot(session& self, words) { self.begin_snapshot(); }

}  // namespace kvd
