// The commands for disks that fill up: disk and admit.

#include <optional>
#include <string>
#include <vector>

#include <raftkit/remote/text.hpp>

#include "commands.hpp"
#include "output.hpp"

namespace raftctl {

namespace {

using raftkit::remote::size_text;

// Returns true if the server runs 0.5 or an older version, which know neither request.
bool is_too_old(const failure& why) { return why.text.find("unknown request") != why.text.npos; }

}  // namespace

exit_status run_disk(const arguments& args) {
    cluster servers(args);
    table rows{{"NODE", "LOG", "SPARES", "SNAPSHOTS", "UNFINISHED", "QUARANTINED", "STATE", "OTHER",
                "FREE", "LIMIT"}};
    std::vector<json> objects;
    bool has_failed = false;
    for (const node_view& node : servers.survey()) {
        json& object = objects.emplace_back().set("endpoint", node.endpoint);
        try {
            if (node.unreachable) throw failure(*node.unreachable);
            object.set("id", node.id);
            const record disk =
                connection::parse(servers.at(node.endpoint).call(record("disk"), args.timeout));
            rows.push_back({std::to_string(node.id)});
            for (const std::string key : {"log", "spares", "snapshots", "unfinished", "quarantined",
                                          "state", "other", "free", "limit"}) {
                const u64 bytes = disk.number(key);
                const bool is_unlimited = bytes == (key == "limit" ? 0 : ~u64{0});
                rows.back().push_back(is_unlimited ? "-" : size_text(bytes));
                if (!is_unlimited) object.set(key + "_bytes", bytes);
            }
        } catch (const failure& why) {
            has_failed |= !is_too_old(why);
            const std::string text = is_too_old(why)
                                         ? node.endpoint +
                                               ": this node runs a version before 0.6, which "
                                               "does not report its disk. Use du and df there"
                                         : why.text;
            warn(text);
            object.set("error", text);
        }
    }
    report(args, format_table(rows), json().set("nodes", objects));
    return has_failed || rows.size() == 1 ? exit_status::failed : exit_status::done;
}

// Any endpoint may become the leader, so each one gets the allowance.
exit_status run_admit(const arguments& args) {
    const std::optional<u64> bytes = record::to_number(args.words[0]);
    if (!bytes)
        throw failure{exit_status::usage, "'" + args.words[0] + "' is not a number of bytes"};
    selection selected(args);
    std::vector<json> admitting, too_old;
    for (const node_view& node : selected.nodes) {
        if (node.unreachable) warn(node.unreachable->text);
        try {
            for (const auto& [id, view] : node.groups) {
                if (selected.covers_hosts && !view.is_open()) continue;
                selected.servers.at(node.endpoint)
                    .call(record("admit").set("group", id).set("bytes", *bytes), args.timeout);
                admitting.push_back(json().set("id", node.id).set("group", id));
            }
        } catch (const failure& why) {
            if (!is_too_old(why)) throw;
            too_old.push_back(json().set("id", node.id));
            warn(node.endpoint + ": node " + std::to_string(node.id) +
                 " runs a version before 0.6, and admits nothing while its disk is full. Upgrade "
                 "it, or use raftctl transfer if it is the leader");
        }
    }
    if (admitting.empty())
        throw failure{exit_status::failed, "no endpoint has taken the allowance"};
    const std::string granted = "during the next hour, a full leader among the " +
                                std::string(too_old.empty() ? "" : "other ") +
                                "endpoints accepts " + size_text(*bytes) + " of any commands" +
                                (selected.covers_hosts ? " in each group" : "") +
                                ". Send only commands that delete data\n";
    report(args, *bytes != 0 ? granted : "the allowance has ended\n",
           json().set("bytes", *bytes).set("nodes", admitting).set("too_old", too_old));
    return exit_status::done;
}

}  // namespace raftctl
