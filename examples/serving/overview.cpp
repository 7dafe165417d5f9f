#include "overview.hpp"

#include <algorithm>
#include <cstdio>

#include <raftkit/base/error_text.hpp>
#include <raftkit/config.hpp>
#include <raftkit/server_tools.hpp>

#include "pasted_text.hpp"
#include "readiness.hpp"
#include "size_text.hpp"

namespace serving {

using raftkit::node_phase;
using raftkit::u64;

namespace {

std::string json_number(u64 value) { return std::to_string(value); }
std::string json_number_or_null(u64 value) {
    return value == raftkit::unmeasured ? "null" : json_number(value);
}
const char* json_bool(bool value) { return value ? "true" : "false"; }

std::string node_list_text(const std::vector<u64>& ids) {
    std::string text = ids.size() == 1 ? "Node " : "Nodes ";
    for (std::size_t at = 0; at < ids.size(); ++at)
        text += (at == 0 ? "" : at + 1 == ids.size() ? " and " : ", ") + json_number(ids[at]);
    return text;
}

// Uses the same threshold as the Prometheus alert in alerts.yml: the disk must have free space for
// two snapshots and the log, plus 1 GB.
bool disk_is_nearly_full(const overview& view) {
    return view.free_bytes != raftkit::unmeasured &&
           view.free_bytes < 2 * view.status.snapshot_bytes + view.status.log_bytes + 1'000'000'000;
}

std::string startup_text(const raftkit::node_status& now) {
    if (now.phase == node_phase::needs_install)
        return "This node has no data yet and is waiting for a snapshot from the leader. ";
    std::string text = "This node is starting (" + std::string(name_of(now.phase)) + "). ";
    const raftkit::recovery_progress& progress = now.recovery;
    if (progress.entries_total != 0) {
        text += "Log entries applied: " + json_number(progress.entries) + " of " +
                json_number(progress.entries_total) + ". ";
    }
    return text;
}

// Describes which members a new cluster is waiting for before it can bootstrap. A member that was
// started with a different initial configuration is reported separately, because it does respond
// and waiting for it would not help.
std::string bootstrap_wait_text(const overview& view) {
    const raftkit::node_status& now = view.status;
    std::vector<u64> missing;
    for (raftkit::u32 at = 0; at < now.waits_for_count; ++at) {
        if (now.waits_for[at] != now.differs) missing.push_back(now.waits_for[at].value);
    }
    std::string text =
        "This node has no data yet. A new cluster starts only after every member has responded. ";
    if (!missing.empty()) {
        text += node_list_text(missing) + (missing.size() == 1 ? " has" : " have") +
                " not responded yet. ";
    }
    if (!now.differs) {
        return text +
               "If the cluster already exists, its members may be rejecting this node: see the "
               "warnings below. ";
    }
    return text + raftkit::server_tools::other_cluster_text(now, view.join) + ". ";
}

// Describes why the node cannot take part in the cluster at all. Returns "" if it can take part.
std::string isolation_text(const overview& view) {
    const raftkit::node_status& now = view.status;
    if (now.waits_for_count != 0 && !now.leader) return bootstrap_wait_text(view);
    if (now.awaits_founding && !now.leader) {
        return "This node is waiting for the command to bootstrap a cluster. If the cluster is "
               "new, " +
               view.join.found +
               " one node. If the cluster already exists, start its other members instead. ";
    }
    if (view.removed) {
        return "Node " + json_number(now.self.value) +
               " was removed from the cluster and receives no updates. See its log for the next "
               "steps. ";
    }
    if (now.care.waits_for == raftkit::member_care::wait::taken_back) return {};
    if (now.readiness == raftkit::node_readiness::state::not_added)
        return "This node is waiting to be added to the cluster: " + view.join.add + ". ";
    if (now.leader) return {};
    return "This node has had no leader for " +
           json_number(static_cast<u64>(view.since_leader_changed.ns) / 1'000'000'000) +
           " s, so it cannot accept writes. ";
}

// Describes how many more voter failures the cluster can tolerate. Only a leader knows this.
std::string fault_tolerance_text(const raftkit::node_status& now) {
    if (now.spare_voters == 0) return "If one more voter fails, writes will stop. ";
    return "The cluster can tolerate " + json_number(now.spare_voters) +
           (now.spare_voters == 1 ? " more voter failure. " : " more voter failures. ");
}

// Names the members that still run version 0.1. Only a leader knows them.
std::string old_version_text(const raftkit::node_status& now) {
    std::string ids;
    u64 count = 0;
    for (raftkit::u32 at = 0; at < now.peer_count; ++at) {
        if (now.peers[at].speaks == 1)
            ids += (count++ == 0 ? "" : ", ") + json_number(now.peers[at].id.value);
    }
    if (count == 0) return {};
    const std::string node = count == 1 ? "Node " + ids + " runs" : "Nodes " + ids + " run";
    return node + " version 0.1" +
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
    // `literal` is a JSON literal, such as a number, true or null.
    json_writer& add(const char* name, const std::string& literal) {
        begin(name);
        text += literal;
        return *this;
    }
    json_writer& add_string(const char* name, std::string_view value) {
        return add(name, '"' + json_text(value) + '"');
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
        if (each.id != status.self) continue;
        each.match = status.last.value;
        if (status.role == raftkit::role_kind::leader) each.lag = 0;
    }
    const raftkit::snapshot_activity& local_work = status.snapshot_work;
    if (local_work.phase != raftkit::snapshot_phase::idle) {
        const char* const what = local_work.phase == raftkit::snapshot_phase::waiting  ? "wait"
                                 : local_work.phase == raftkit::snapshot_phase::saving ? "save"
                                 : local_work.phase == raftkit::snapshot_phase::receiving
                                     ? "receive"
                                     : "restore";
        transfers.push_back({what, local_work.source, local_work.id.at.index.value,
                             local_work.bytes, local_work.bytes_total});
    }
    for (raftkit::u32 at = 0; at < status.peer_count; ++at) {
        const raftkit::core::peer_status& peer = status.peers[at];
        const auto known = std::find_if(members.begin(), members.end(),
                                        [&](const member& each) { return each.id == peer.id; });
        if (known != members.end()) {
            known->match = peer.match.value;
            known->lag = peer.lag;
        }
        if (peer.mode != raftkit::core::peer_mode::snapshotting) continue;
        if (const raftkit::snapshot_progress* progress = sends.find(peer.id)) {
            transfers.push_back({"send", peer.id, progress->id.at.index.value, progress->bytes,
                                 progress->bytes_total, progress->waits});
        } else {  // no progress report yet; assume that the newest snapshot is being sent
            transfers.push_back(
                {"send", peer.id, status.newest_snapshot.at.index.value, 0, status.snapshot_bytes});
        }
    }
}

std::string autopilot_text(const raftkit::node_status& now) {
    using enum raftkit::member_care::wait;
    const std::string node = node_list_text({now.care.id.value});
    const std::string wiped = node + " has a wiped data directory and is asking to rejoin";
    switch (now.care.waits_for) {
        case nothing: return {};
        case majority:
            return "Automatic membership changes are paused until a quorum of voters responds.";
        case option:
            return wiped +
                   ", but the leader runs without --heal yes. Restart the leader with --heal yes, "
                   "or remove the wiped node and add it again after the removal has succeeded.";
        case level:
            return wiped +
                   ", but automatic rejoining needs feature level 2. Remove the wiped node and add "
                   "it again, then raise the feature level.";
        case silence:
            return wiped +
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

bool needs_operator(const raftkit::member_care::status& autopilot) {
    using enum raftkit::member_care::wait;
    return autopilot.waits_for == option || autopilot.waits_for == level ||
           autopilot.waits_for == stand_by;
}

health_report assess_health(const overview& view) {
    health_report report;
    const auto add = [&](health severity, const std::string& text) {
        report.severity = std::max(report.severity, severity);
        report.text += text;
    };
    const raftkit::node_status& now = view.status;
    const bool is_leader = now.role == raftkit::role_kind::leader;
    std::vector<u64> unresponsive, receiving;
    std::string waiting;
    bool installs = false;
    // The autopilot (automatic membership management) has its own message about the member that it
    // is handling, so that member is not also listed as unresponsive. The exception is a member
    // that should be catching up, because it might never respond.
    const bool explained = now.care.waits_for != raftkit::member_care::wait::catching_up;
    for (const overview::member& each : view.members) {
        if (each.unresponsive && !(explained && each.id == now.care.id))
            unresponsive.push_back(each.id.value);
    }
    for (const overview::transfer& each : view.transfers) {
        const std::string_view what = each.activity;
        const overview::member* const peer = view.find(each.peer);
        if (each.wait_reason) {
            waiting += node_list_text({each.peer.value}) +
                       " is waiting for a snapshot: " + to_string(each.wait_reason) + ". ";
        } else if (what == "send" && peer != nullptr && !peer->unresponsive) {
            receiving.push_back(each.peer.value);
        }
        installs |= what == "receive" || what == "restore";
    }
    if (const std::string isolated = isolation_text(view); !isolated.empty()) {
        add(health::problem, isolated);
    } else if (!now.ready() && now.phase == node_phase::serving) {
        add(health::warning, "This node is not ready: " + std::string(why_not_ready(now)) + ". ");
    }
    if (now.divergences != 0) {
        add(health::problem,
            "This node's state differs from the leader's. See this node's log for the next "
            "steps. ");
    }
    if (now.phase != node_phase::serving) add(health::warning, startup_text(now));
    if (!unresponsive.empty() && now.waits_for_count == 0) {
        add(health::warning,
            node_list_text(unresponsive) +
                (unresponsive.size() == 1 ? " is not responding. Check that it is running. "
                                          : " are not responding. Check that they are running. "));
    }
    if (const std::string autopilot = autopilot_text(now); !autopilot.empty())
        add(health::warning, autopilot + " ");
    if (now.voters_away != 0 && now.ready() && !is_leader) {
        add(health::warning,
            "A member is still waiting to be promoted to voter. See the leader's status page "
            "before you stop a voter. ");
    }
    if (!receiving.empty()) {
        add(health::warning, node_list_text(receiving) +
                                 (receiving.size() == 1 ? " is receiving a snapshot and stores"
                                                        : " are receiving a snapshot and store") +
                                 " no new entries until the transfer completes. ");
    }
    if (!waiting.empty()) add(health::warning, waiting);
    if (installs) {
        add(health::warning,
            "This node is installing a snapshot. Its data is stale until the installation "
            "completes. ");
    }
    const std::string old_versions = old_version_text(now);
    if (now.level > 1 && !old_versions.empty()) add(health::warning, old_versions);
    if (report.severity != health::ok && is_leader) add(health::warning, fault_tolerance_text(now));
    if (disk_is_nearly_full(view)) {
        add(health::warning, "The disk is nearly full: " + size_text(view.free_bytes) +
                                 " free, which may not be enough for the next snapshots. ");
    }
    for (const std::string& each : view.protection.urgent_warnings)
        add(health::warning, "Security: " + each + ". ");
    if (report.severity == health::ok) {
        report.text =
            view.members.size() < 2
                ? "This node is running. It is the only member, so its data is not replicated. "
                : "All " + json_number(view.members.size()) + " members are responding. ";
        if (is_leader && view.members.size() > 1 && now.spare_voters != 0)
            report.text += "The cluster can tolerate " + json_number(now.spare_voters) +
                           (now.spare_voters == 1 ? " voter failure. " : " voter failures. ");
    }
    if (now.level == 1) report.text += old_versions;
    if (now.holds_overwritten_raise) {
        report.text +=
            "Version 0.1 cannot open this node's data directory until the log has been compacted. ";
    }
    report.text.pop_back();
    return report;
}

const char* role_of(const overview& view, const overview::member& node) {
    if (node.id == view.status.leader) return "leader";
    return node.voter ? "follower" : "learner";
}

std::string json_text(std::string_view text) {
    std::string out;
    for (const character& each : split_characters(text)) {
        const auto byte = static_cast<unsigned char>(each.bytes[0]);
        if (each.kind == character_kind::not_utf8) {
            out += "\\ufffd";
            // '<' is escaped too, so that the JSON can be embedded in HTML.
        } else if (byte < 0x20 || byte == 0x7f || byte == '<') {
            char code[8];
            std::snprintf(code, sizeof code, "\\u%04x", byte);
            out += code;
        } else {
            if (byte == '"' || byte == '\\') out += '\\';
            out += each.bytes;
        }
    }
    return out;
}

std::string overview_json(const overview& view) {
    const raftkit::node_status& now = view.status;
    const health_report report = assess_health(view);
    char cluster[20];
    std::snprintf(cluster, sizeof cluster, "%016llx", static_cast<unsigned long long>(now.cluster));
    json_writer out;
    out.open();
    out.add_string("state", name_of(report.severity)).add_string("summary", report.text);
    out.add_string("time", raftkit::server_tools::utc_text(view.unix_ms).data());
    out.add_string("program", view.program).add_string("version", RAFTKIT_VERSION_STRING);
    out.open("cluster").add_string("name", view.cluster_name).add_string("id", cluster).close();
    out.open("node").add("id", json_number(now.self.value)).add_string("role", name_of(now.role));
    out.add_string("phase", name_of(now.phase)).add("term", json_number(now.term.value));
    out.add("leader", now.leader ? json_number(now.leader.value) : "null");
    out.add("first_log_index", json_number(now.first.value));
    out.add("last_log_index", json_number(now.last.value));
    out.add("commit_index", json_number(now.commit.value));
    out.add("applied_index", json_number(now.applied.value));
    const bool is_leader = now.role == raftkit::role_kind::leader;
    out.add("spare_voters", is_leader ? json_number(now.spare_voters) : "null");
    out.add("level", json_number(now.level)).add("keyed_requests", json_bool(now.keyed));
    out.add("voters_away", json_number(now.voters_away));
    out.add_string("care_waits_for", name_of(now.care.waits_for));
    out.add("ready", json_bool(now.ready())).add_string("readiness", name_of(now.readiness));
    out.add("uptime_seconds", json_number(static_cast<u64>(view.uptime.ns) / 1'000'000'000))
        .close();
    out.open("members", '[');
    for (const overview::member& each : view.members) {
        out.open().add("id", json_number(each.id.value)).add_string("role", role_of(view, each));
        out.add("voter", json_bool(each.voter)).add("silent", json_bool(each.unresponsive));
        out.add("match_index", json_number_or_null(each.match))
            .add("lag", json_number_or_null(each.lag));
        out.add_string("address", each.address)
            .add_string("client_address", each.client_address)
            .close();
    }
    out.close(']').open("snapshots");
    out.add("index", json_number(now.newest_snapshot.at.index.value));
    out.add("bytes", json_number(now.snapshot_bytes)).add("kept", json_number(now.snapshots_kept));
    out.open("under_way", '[');
    for (const overview::transfer& each : view.transfers) {
        out.open().add_string("what", each.activity);
        out.add("peer", each.peer ? json_number(each.peer.value) : "null");
        out.add("index", json_number(each.index)).add("bytes", json_number(each.bytes));
        if (each.wait_reason) out.add_string("waits", to_string(each.wait_reason));
        out.add("bytes_total", each.bytes_total != 0 ? json_number(each.bytes_total) : "null")
            .close();
    }
    out.close(']').close();
    out.open("disk")
        .add_string("directory", view.directory)
        .add("free_bytes", json_number_or_null(view.free_bytes));
    out.add("log_bytes", json_number(now.log_bytes)).close();
    out.open("protection")
        .add_string("peers", view.protection.peers)
        .add_string("clients", view.protection.clients);
    out.open("certificates", '[');
    for (const auto& [file, expiry] : view.protection.certificates)
        out.open().add_string("file", file).add_string("ends", expiry).close();
    out.close(']').open("open_to_all", '[');
    for (const std::string& each : view.protection.open_ports) out.add_string(nullptr, each);
    out.close(']').close();
    out.open("warnings", '[');
    for (const std::string& each : view.warnings) out.add_string(nullptr, each);
    return out.close(']').close().text + "\n";
}

}  // namespace serving
