// The commands snapshot and backup. A backup reads the snapshot through the connection, so it
// works with every snapshot store and shares no files with the node.

#include <algorithm>
#include <filesystem>
#include <set>
#include <tuple>

#include <raftkit/base/error_text.hpp>
#include <raftkit/remote/text.hpp>
#include <raftkit/snapshot/copy.hpp>
#include <raftkit/snapshot/store/file.hpp>
#include <raftkit/snapshot/store/file_layout.hpp>

#include "commands.hpp"
#include "output.hpp"
#include "staging_directory.hpp"

namespace raftctl {

namespace {

namespace fs = std::filesystem;
using raftkit::remote::size_text;

void throw_if(const raftkit::error& why) {
    if (why) throw failure{exit_status::failed, raftkit::to_string(why), why.code};
}

// Sends a request that saves a snapshot, and shows the progress of the save.
std::string call_saving(const arguments& args, connection& server, u64 group, record request) {
    arguments one = args;
    one.endpoints = {server.endpoint()};
    return server.call(request.set("group", group), args.timeout, [&] {
        try {
            const group_view view = best_views(cluster(one).survey(group))[group];
            progress(server.endpoint() + (view.leader == 0 && view.snapshot_progress == 0
                                              ? " knows no leader"
                                              : " has saved " + size_text(view.snapshot_progress)));
        } catch (const failure&) {
            progress("waiting for " + server.endpoint());
        }
        return true;
    });
}

// A snapshot reader for the snapshot that `server` has opened.
struct remote_snapshot {
    const raftkit::snapshot_manifest& manifest() const noexcept { return contents; }
    raftkit::result<raftkit::chunk> read(raftkit::u32 section, u64 offset,
                                         raftkit::u32 bytes_max) try {
        record request("read");
        request.set("section", section).set("offset", offset).set("bytes", bytes_max);
        const std::string bytes = server->call(request, timeout);
        return raftkit::chunk{section, offset, raftkit::buffer::copy_of(raftkit::as_bytes(bytes)),
                              false, false};
    } catch (const failure& why) {
        failed = why;
        return raftkit::error{raftkit::errc::io};
    }

    connection* server;
    duration timeout;
    raftkit::snapshot_manifest contents;
    std::optional<failure> failed{};
};

// Copies a new snapshot of `group` to `target`. The store's writer verifies every digest.
raftkit::snapshot_meta download(const arguments& args, connection& server, u64 group,
                                const fs::path& target) {
    const std::string encoded =
        call_saving(args, server, group, record("open").set("stale", u64{args.stale}));
    const auto manifest = raftkit::decode_manifest(raftkit::as_bytes(encoded));
    throw_if(manifest.why());
    remote_snapshot source{&server, args.timeout, *manifest};
    const std::string directory = target.string() + ".store";
    raftkit::file_snapshots store(directory);
    throw_if(store.recover({}).why());
    auto writer = store.create(raftkit::to_import(*manifest));
    throw_if(writer.why());
    const auto copied = raftkit::copy_snapshot(source, std::move(*writer), [&](u64 done, u64 all) {
        progress("group " + std::to_string(group) + ": copied " + size_text(done) + " of " +
                 size_text(all));
        return true;
    });
    if (source.failed) throw failure(*source.failed);
    throw_if(copied.why());
    fs::rename(directory + "/snap-" + raftkit::snapshot_disk::name_of(copied->meta.id), target);
    return copied->meta;
}

// Tries the replicas of `group` in turn, starting with the most advanced one.
raftkit::snapshot_meta back_up_group(const arguments& args, selection& selected, u64 group,
                                     const fs::path& target) {
    std::multimap<std::tuple<bool, bool, bool, u64>, const node_view*, std::greater<>> sources;
    for (const node_view& node : selected.nodes) {
        if (!node.groups.contains(group)) continue;
        const group_view& view = node.groups.at(group);
        sources.emplace(std::tuple(view.ready, view.leads, view.rival == 0, view.applied), &node);
    }
    std::string errors;
    for (const auto& [rank, node] : sources) {
        const group_view& view = node->groups.at(group);
        const u64 history = sources.begin()->second->groups.at(group).history;
        if (history != 0 && view.history != history) continue;
        try {
            raftkit::snapshot_meta saved =
                download(args, selected.servers.at(node->endpoint), group, target);
            fs::remove_all(target.string() + ".store");
            if (args.stale && view.leader == 0 && view.last > saved.id.at.index.value)
                warn("the backup of group " + std::to_string(group) + " lacks the last " +
                     std::to_string(view.last - saved.id.at.index.value) + " entries of " +
                     node->endpoint +
                     ", which may be acknowledged writes. Keep its data "
                     "directory: raftctl inspect recover can use them");
            return saved;
        } catch (const failure& why) {
            errors.append("\n  ").append(why.text);
        }
    }
    throw failure{exit_status::failed, "no backup was written, because group " +
                                           std::to_string(group) +
                                           " could not be copied:" + errors};
}

// Returns the hosts that were not reached. No host knows all groups, so this fails if there are
// enough of them to store a group of their own.
std::vector<json> check_missing_hosts(const arguments& args, const selection& selected) {
    std::set<u64> missing;
    std::ptrdiff_t voters_min = raftkit::peers_max;
    for (const auto& [id, view] : selected.groups) {
        for (const member_view& each : view.members) missing.insert(each.id);
        if (const auto voters = std::ranges::count_if(view.members, &member_view::voter))
            voters_min = std::min(voters_min, voters);
    }
    std::ptrdiff_t unreachable = 0;
    for (const node_view& node : selected.nodes) {
        missing.erase(node.id);
        if (!node.unreachable) continue;
        warn(node.unreachable->text);
        ++unreachable;
    }
    const std::ptrdiff_t count = std::max(std::ssize(missing), unreachable);
    if (count != 0 && std::ranges::none_of(selected.nodes, &node_view::stores_every_group)) {
        const std::string risk =
            std::to_string(count) + " of the hosts could not be asked for their groups";
        if (count >= voters_min && !args.stale)
            throw failure{
                exit_status::failed,
                "no backup was written, because " + risk +
                    ". Start them and name them with -e, or accept missing groups with --stale"};
        warn(risk + ", so the backup lacks any group that only they store");
    }
    std::vector<json> hosts;
    hosts.reserve(missing.size());
    for (const u64 id : missing) hosts.push_back(json().set("id", id));
    return hosts;
}

}  // namespace

exit_status run_snapshot(const arguments& args) {
    selection selected(args);
    table rows{{"NODE", "GROUP", "SNAPSHOT INDEX"}};
    std::vector<json> saved, errors;
    const auto note_failure = [&](const failure& why) {
        warn(why.text);
        errors.push_back(json().set("error", why.text));
    };
    for (const node_view& node : selected.nodes) {
        if (node.unreachable) note_failure(*node.unreachable);
        for (const auto& [id, view] : node.groups) {
            if (selected.covers_hosts && !view.is_open()) continue;
            try {
                const std::string index =
                    call_saving(args, selected.servers.at(node.endpoint), id, record("save"));
                rows.push_back({std::to_string(node.id), std::to_string(id), index});
                saved.push_back(json().set("id", node.id).set("group", id));
                saved.back().set("index", record::to_number(index).value_or(0));
            } catch (const failure& why) {
                note_failure({why.status, "group " + std::to_string(id) + " of " + why.text});
                if (why.status != exit_status::failed) break;
            }
        }
    }
    report(args, format_table(rows), json().set("snapshots", saved).set("errors", errors));
    return errors.empty() ? exit_status::done : exit_status::failed;
}

exit_status run_backup(const arguments& args) {
    fs::path target = fs::absolute(args.words[0]);
    if (!target.has_filename()) target = target.parent_path();
    if (fs::exists(fs::symlink_status(target)))
        throw failure{exit_status::failed,
                      target.string() + " already exists. Name a new directory"};
    selection selected(args);
    staging_directory staging(target);
    fs::path complete = staging.path();
    json result;
    if (selected.covers_hosts) result.set("missing_hosts", check_missing_hosts(args, selected));
    if (!selected.covers_hosts) complete /= std::to_string(selected.only_group().group);
    table rows{{"GROUP", "INDEX", "BYTES", "DIRECTORY"}};
    std::vector<json> groups;
    for (const auto& [id, view] : selected.groups) {
        const std::string name = std::to_string(id);
        const auto saved = back_up_group(args, selected, id, fs::path(staging.path()) / name);
        const std::string path = selected.covers_hosts ? target / name : target;
        const u64 index = saved.id.at.index.value;
        rows.push_back({name, std::to_string(index), std::to_string(saved.bytes), path});
        groups.push_back(json().set("group", id).set("index", index).set("bytes", saved.bytes));
        groups.back().set("directory", path);
    }
    raftkit::posix_files files;
    staging.release();
    fs::permissions(complete, fs::perms::owner_all);
    throw_if(files.sync_directory(complete).why());
    fs::rename(complete, target);
    throw_if(files.sync_directory(target.parent_path()).why());
    report(args, format_table(rows), result.set("groups", groups));
    return exit_status::done;
}

}  // namespace raftctl
