#include "overview.hpp"

#include <algorithm>
#include <cstdio>

#include <raftkit/base/error_text.hpp>
#include <raftkit/config.hpp>
#include <raftkit/server_tools.hpp>

#include "readiness.hpp"
#include "size_text.hpp"
#include "typed_text.hpp"

namespace serving {

using raftkit::node_phase;
using raftkit::u64;

namespace {

std::string json_number(u64 of) { return std::to_string(of); }
std::string or_null(u64 of) { return of == raftkit::unmeasured ? "null" : json_number(of); }
const char* or_false(bool of) { return of ? "true" : "false"; }

std::string list_of(const std::vector<u64>& ids) {
    std::string text = ids.size() == 1 ? "Node " : "Nodes ";
    for (std::size_t at = 0; at < ids.size(); ++at)
        text += (at == 0 ? "" : at + 1 == ids.size() ? " and " : ", ") + json_number(ids[at]);
    return text;
}

// Uses the same threshold as the Prometheus alert in alerts.yml: the disk must have free space for
// two snapshots and the log, plus 1 GB.
bool disk_is_nearly_full(const overview& of) {
    return of.free_bytes != raftkit::unmeasured &&
           of.free_bytes < 2 * of.now.snapshot_bytes + of.now.log_bytes + 1'000'000'000;
}

std::string start_text(const raftkit::node_status& now) {
    if (now.phase == node_phase::needs_install)
        return "This node has no data yet and is waiting for a snapshot from the leader. ";
    std::string text = "This node is starting (" + std::string(name_of(now.phase)) + "). ";
    const raftkit::recovery_progress& so_far = now.recovery;
    if (so_far.entries_total != 0) {
        text += "Log entries applied: " + json_number(so_far.entries) + " of " +
                json_number(so_far.entries_total) + ". ";
    }
    return text;
}

// Describes which members a new cluster is waiting for before it can bootstrap. A member that was
// started with a different initial configuration is reported separately, because it does respond
// and waiting for it would not help.
std::string founding_text(const overview& of) {
    const raftkit::node_status& now = of.now;
    std::vector<u64> missing;
    for (raftkit::u32 at = 0; at < now.waits_for_count; ++at) {
        if (now.waits_for[at] != now.differs) missing.push_back(now.waits_for[at].value);
    }
    std::string text =
        "This node has no data yet. A new cluster starts only after every member has responded. ";
    if (!missing.empty()) {
        text +=
            list_of(missing) + (missing.size() == 1 ? " has" : " have") + " not responded yet. ";
    }
    if (!now.differs) {
        return text +
               "If the cluster already exists, its members may be rejecting this node: see the "
               "warnings below. ";
    }
    return text + raftkit::server_tools::other_cluster_text(now, of.join) + ". ";
}

// Describes why the node cannot take part in the cluster at all. Returns "" if it can take part.
std::string isolation_text(const overview& of) {
    const raftkit::node_status& now = of.now;
    if (now.waits_for_count != 0 && !now.leader) return founding_text(of);
    if (now.awaits_founding && !now.leader) {
        return "This node is waiting for the command to bootstrap a cluster. If the cluster is "
               "new, " +
               of.join.found +
               " one node. If the cluster already exists, start its other members instead. ";
    }
    if (of.removed) {
        return "Node " + json_number(now.self.value) +
               " was removed from the cluster and receives no updates. See its log for the next "
               "steps. ";
    }
    if (now.care.waits_for == raftkit::member_care::wait::taken_back) return {};
    if (now.readiness == raftkit::node_readiness::state::not_added)
        return "This node is waiting to be added to the cluster: " + of.join.add + ". ";
    if (now.leader) return {};
    return "This node has had no leader for " +
           json_number(static_cast<u64>(of.without_leader.ns) / 1'000'000'000) +
           " s, so it cannot accept writes. ";
}

// Describes how many more voter failures the cluster can tolerate. Only a leader knows this.
std::string spare_text(const raftkit::node_status& now) {
    if (now.spare_voters == 0) return "If one more voter fails, writes will stop. ";
    return "The cluster can tolerate " + json_number(now.spare_voters) +
           (now.spare_voters == 1 ? " more voter failure. " : " more voter failures. ");
}

// Names the members that still run version 0.1. Only a leader knows them.
std::string release_text(const raftkit::node_status& now) {
    std::string ids;
    u64 count = 0;
    for (raftkit::u32 at = 0; at < now.peer_count; ++at) {
        if (now.peers[at].speaks == 1)
            ids += (count++ == 0 ? "" : ", ") + json_number(now.peers[at].id.value);
    }
    if (count == 0) return {};
    const std::string who = count == 1 ? "Node " + ids + " runs" : "Nodes " + ids + " run";
    return who + " version 0.1" +
           (now.level > 1 ? ", which does not support feature level " + json_number(now.level) +
                                " and must be upgraded. "
                          : ", so the feature level stays at 1 until all members are upgraded. ");
}

class json_writer {
public:
    json_writer& open(const char* name = nullptr, char bracket = '{') {
        begin(name);
        text += bracket;
        return *this;
    }
    json_writer& close(char bracket = '}') {
        text += bracket;
        return *this;
    }
    // `plain` is a JSON literal, such as a number, true or null.
    json_writer& add(const char* name, const std::string& plain) {
        begin(name);
        text += plain;
        return *this;
    }
    json_writer& say(const char* name, std::string_view of) {
        return add(name, '"' + json_text(of) + '"');
    }
    std::string text;

private:
    void begin(const char* name) {
        if (!text.empty() && text.back() != '{' && text.back() != '[') text += ',';
        if (name != nullptr) text += '"' + std::string(name) + "\":";
    }
};

}  // namespace

const overview::member* overview::find(raftkit::node_id id) const {
    const auto at = std::find_if(members.begin(), members.end(),
                                 [id](const member& each) { return each.id == id; });
    return at != members.end() ? &*at : nullptr;
}

void overview::add_progress(const snapshot_sends& sends) {
    for (member& each : members) {
        if (each.id != now.self) continue;
        each.match = now.last.value;
        if (now.role == raftkit::role_kind::leader) each.lag = 0;
    }
    const raftkit::snapshot_activity& here = now.snapshot_work;
    if (here.phase != raftkit::snapshot_phase::idle) {
        const char* const what = here.phase == raftkit::snapshot_phase::waiting     ? "wait"
                                 : here.phase == raftkit::snapshot_phase::saving    ? "save"
                                 : here.phase == raftkit::snapshot_phase::receiving ? "receive"
                                                                                    : "restore";
        transfers.push_back(
            {what, here.source, here.id.at.index.value, here.bytes, here.bytes_total});
    }
    for (raftkit::u32 at = 0; at < now.peer_count; ++at) {
        const raftkit::core::peer_status& peer = now.peers[at];
        const auto known = std::find_if(members.begin(), members.end(),
                                        [&](const member& each) { return each.id == peer.id; });
        if (known != members.end()) {
            known->match = peer.match.value;
            known->lag = peer.lag;
        }
        if (peer.mode != raftkit::core::peer_mode::snapshotting) continue;
        if (const raftkit::snapshot_progress* so_far = sends.find(peer.id)) {
            transfers.push_back({"send", peer.id, so_far->id.at.index.value, so_far->bytes,
                                 so_far->bytes_total, so_far->waits});
        } else {  // no progress report yet; assume that the newest snapshot is being sent
            transfers.push_back(
                {"send", peer.id, now.newest_snapshot.at.index.value, 0, now.snapshot_bytes});
        }
    }
}

std::string care_text(const raftkit::node_status& now) {
    using enum raftkit::member_care::wait;
    const std::string node = list_of({now.care.id.value});
    const std::string emptied = node + " has a wiped data directory and is asking to rejoin";
    switch (now.care.waits_for) {
        case nothing: return {};
        case majority:
            return "Automatic membership changes are paused until a quorum of voters responds.";
        case option:
            return emptied +
                   ", but the leader runs without --heal yes. Restart the leader with --heal yes, "
                   "or remove the wiped node and add it again after the removal has succeeded.";
        case level:
            return emptied +
                   ", but automatic rejoining needs feature level 2. Remove the wiped node and add "
                   "it again, then raise the feature level.";
        case silence:
            return emptied +
                   ". The leader will re-add it once no node with the old data directory has "
                   "responded for a while.";
        case removal:
            return node + " will be added again as soon as the voters have learned of its removal.";
        case catching_up:
            return node + " will be promoted once it has caught up and stays up to date.";
        case stand_by:
            return node +
                   " is unreachable, and no standby learner can replace it. Add a learner that "
                   "runs with --stand-by yes.";
        case taken_back:
            return "This node has a wiped data directory and is waiting to be re-added. The "
                   "leader's status page shows the progress.";
    }
    return {};
}

bool needs_operator(const raftkit::member_care::status& care) {
    using enum raftkit::member_care::wait;
    return care.waits_for == option || care.waits_for == level || care.waits_for == stand_by;
}

verdict judge(const overview& of) {
    verdict made;
    const auto add = [&](health how, const std::string& text) {
        made.how = std::max(made.how, how);
        made.text += text;
    };
    const raftkit::node_status& now = of.now;
    const bool leads = now.role == raftkit::role_kind::leader;
    std::vector<u64> silent, late;
    std::string waiting;
    bool installs = false;
    // The autopilot (automatic membership management) has its own message about the member that it
    // is handling, so that member is not also listed as unresponsive. The exception is a member
    // that should be catching up, because it might never respond.
    const bool explained = now.care.waits_for != raftkit::member_care::wait::catching_up;
    for (const overview::member& each : of.members) {
        if (each.silent && !(explained && each.id == now.care.id)) silent.push_back(each.id.value);
    }
    for (const overview::transfer& each : of.transfers) {
        const std::string_view what = each.what;
        const overview::member* const peer = of.find(each.peer);
        if (each.waits) {
            waiting += list_of({each.peer.value}) +
                       " is waiting for a snapshot: " + to_string(each.waits) + ". ";
        } else if (what == "send" && peer != nullptr && !peer->silent) {
            late.push_back(each.peer.value);
        }
        installs |= what == "receive" || what == "restore";
    }
    if (const std::string isolated = isolation_text(of); !isolated.empty()) {
        add(health::problem, isolated);
    } else if (!now.ready() && now.phase == node_phase::serving) {
        add(health::warning, "This node is not ready: " + std::string(why_not_ready(now)) + ". ");
    }
    if (now.divergences != 0) {
        add(health::problem,
            "This node's state differs from the leader's. See this node's log for the next "
            "steps. ");
    }
    if (now.phase != node_phase::serving) add(health::warning, start_text(now));
    if (!silent.empty() && now.waits_for_count == 0) {
        add(health::warning,
            list_of(silent) + (silent.size() == 1
                                   ? " is not responding. Check that it is running. "
                                   : " are not responding. Check that they are running. "));
    }
    if (const std::string care = care_text(now); !care.empty()) add(health::warning, care + " ");
    if (now.voters_away != 0 && now.ready() && !leads) {
        add(health::warning,
            "A member is still waiting to be promoted to voter. See the leader's status page "
            "before you stop a voter. ");
    }
    if (!late.empty()) {
        add(health::warning, list_of(late) +
                                 (late.size() == 1 ? " is receiving a snapshot and stores"
                                                   : " are receiving a snapshot and store") +
                                 " no new entries until the transfer completes. ");
    }
    if (!waiting.empty()) add(health::warning, waiting);
    if (installs) {
        add(health::warning,
            "This node is installing a snapshot. Its data is stale until the installation "
            "completes. ");
    }
    const std::string releases = release_text(now);
    if (now.level > 1 && !releases.empty()) add(health::warning, releases);
    if (made.how != health::ok && leads) add(health::warning, spare_text(now));
    if (disk_is_nearly_full(of)) {
        add(health::warning, "The disk is nearly full: " + size_text(of.free_bytes) +
                                 " free, which may not be enough for the next snapshots. ");
    }
    for (const std::string& each : of.protection.pressing)
        add(health::warning, "Security: " + each + ". ");
    if (made.how == health::ok) {
        made.text =
            of.members.size() < 2
                ? "This node is running. It is the only member, so its data is not replicated. "
                : "All " + json_number(of.members.size()) + " members are responding. ";
        if (leads && of.members.size() > 1 && now.spare_voters != 0)
            made.text += "The cluster can tolerate " + json_number(now.spare_voters) +
                         (now.spare_voters == 1 ? " voter failure. " : " voter failures. ");
    }
    if (now.level == 1) made.text += releases;
    if (now.holds_overwritten_raise) {
        made.text +=
            "Version 0.1 cannot open this node's data directory until the log has been compacted. ";
    }
    made.text.pop_back();
    return made;
}

const char* role_of(const overview& of, const overview::member& who) {
    if (who.id == of.now.leader) return "leader";
    return who.voter ? "follower" : "learner";
}

std::string json_text(std::string_view text) {
    std::string made;
    for (const letter& each : letters_of(text)) {
        const auto byte = static_cast<unsigned char>(each.bytes[0]);
        if (each.kind == letter_kind::not_utf8) {
            made += "\\ufffd";
            // '<' is escaped too, so that the JSON can be embedded in HTML.
        } else if (byte < 0x20 || byte == 0x7f || byte == '<') {
            char code[8];
            std::snprintf(code, sizeof code, "\\u%04x", byte);
            made += code;
        } else {
            if (byte == '"' || byte == '\\') made += '\\';
            made += each.bytes;
        }
    }
    return made;
}

std::string overview_json(const overview& of) {
    const raftkit::node_status& now = of.now;
    const verdict found = judge(of);
    char cluster[20];
    std::snprintf(cluster, sizeof cluster, "%016llx", static_cast<unsigned long long>(now.cluster));
    json_writer out;
    out.open();
    out.say("state", name_of(found.how)).say("summary", found.text);
    out.say("time", raftkit::server_tools::utc_text(of.unix_ms).data());
    out.say("program", of.program).say("version", RAFTKIT_VERSION_STRING);
    out.open("cluster").say("name", of.cluster_name).say("id", cluster).close();
    out.open("node").add("id", json_number(now.self.value)).say("role", name_of(now.role));
    out.say("phase", name_of(now.phase)).add("term", json_number(now.term.value));
    out.add("leader", now.leader ? json_number(now.leader.value) : "null");
    out.add("first_log_index", json_number(now.first.value));
    out.add("last_log_index", json_number(now.last.value));
    out.add("commit_index", json_number(now.commit.value));
    out.add("applied_index", json_number(now.applied.value));
    const bool leads = now.role == raftkit::role_kind::leader;
    out.add("spare_voters", leads ? json_number(now.spare_voters) : "null");
    out.add("level", json_number(now.level)).add("keyed_requests", or_false(now.keyed));
    out.add("voters_away", json_number(now.voters_away));
    out.say("care_waits_for", name_of(now.care.waits_for));
    out.add("ready", or_false(now.ready())).say("readiness", name_of(now.readiness));
    out.add("uptime_seconds", json_number(static_cast<u64>(of.uptime.ns) / 1'000'000'000)).close();
    out.open("members", '[');
    for (const overview::member& each : of.members) {
        out.open().add("id", json_number(each.id.value)).say("role", role_of(of, each));
        out.add("voter", or_false(each.voter)).add("silent", or_false(each.silent));
        out.add("match_index", or_null(each.match)).add("lag", or_null(each.lag));
        out.say("address", each.address).say("client_address", each.client_address).close();
    }
    out.close(']').open("snapshots");
    out.add("index", json_number(now.newest_snapshot.at.index.value));
    out.add("bytes", json_number(now.snapshot_bytes)).add("kept", json_number(now.snapshots_kept));
    out.open("under_way", '[');
    for (const overview::transfer& each : of.transfers) {
        out.open().say("what", each.what);
        out.add("peer", each.peer ? json_number(each.peer.value) : "null");
        out.add("index", json_number(each.index)).add("bytes", json_number(each.bytes));
        if (each.waits) out.say("waits", to_string(each.waits));
        out.add("bytes_total", each.bytes_total != 0 ? json_number(each.bytes_total) : "null")
            .close();
    }
    out.close(']').close();
    out.open("disk").say("directory", of.directory).add("free_bytes", or_null(of.free_bytes));
    out.add("log_bytes", json_number(now.log_bytes)).close();
    out.open("protection").say("peers", of.protection.peers).say("clients", of.protection.clients);
    out.open("certificates", '[');
    for (const auto& [file, ends] : of.protection.certificates)
        out.open().say("file", file).say("ends", ends).close();
    out.close(']').open("open_to_all", '[');
    for (const std::string& each : of.protection.open) out.say(nullptr, each);
    out.close(']').close();
    out.open("warnings", '[');
    for (const std::string& each : of.warnings) out.say(nullptr, each);
    return out.close(']').close().text + "\n";
}

}  // namespace serving
