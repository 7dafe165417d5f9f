#include "survivor.hpp"

#include <cstdio>

#include <raftkit/node/startup/recovered.hpp>
#include <raftkit/snapshot/chain.hpp>
#include <raftkit/snapshot/copy.hpp>
#include <raftkit/snapshot/store/file.hpp>

#include "host.hpp"

namespace inspect {

namespace {

// Returns the manifests of the snapshots whose every byte is readable, newest first. Sets
// `is_witness` instead if a snapshot has no state.
std::vector<snapshot_manifest> readable_snapshots(const std::string& store, bool& is_witness) {
    posix_files files;
    std::vector<snapshot_manifest> readable;
    for (const std::string& path : list_snapshots(files, store)) {
        result<snapshot_reader_t> opened = open_directory(path);
        error why = opened.why();
        for (read_place at; !why && !at.ended;)
            why = read_on(*opened, at, opened->manifest().chunk_bytes).why();
        if (why) {
            complain(path, why);
        } else if (opened->manifest().codec == stateless_codec) {
            is_witness = true;
        } else {
            readable.push_back(opened->manifest());
        }
    }
    return readable;
}

// Copies a snapshot of `group` into `root`. A chain becomes one snapshot, as it does on a follower.
error write_snapshot(const identity& group, const path_list& chain, const std::string& root,
                     const std::function<bool(u64, u64)>& on_progress) {
    if (chain.empty()) return {};
    std::vector<snapshot_reader_t> links;
    for (const std::string& path : chain) {
        result<snapshot_reader_t> link = open_directory(path);
        if (!link) return link.why();
        links.push_back(std::move(*link));
    }
    using chain_reader = snapshot_disk::chain_reader<snapshot_reader_t>;
    result<snapshot_reader_t> from =
        snapshot_reader_t::wrap(result<chain_reader>(chain_reader(std::move(links))));
    file_snapshots store = file_snapshots::for_group(root);
    if (const error why = store.recover(group).why()) return why;
    auto into = store.create(to_import(from->manifest()));
    if (!into) return into.why();
    return copy_snapshot(*from, std::move(*into), on_progress).why();
}

}  // namespace

result<survivor> open_survivor(const std::string& directory) {
    if (kind_of_directory(directory) != directory_kind::host)
        return refuse(directory + " is not the directory of a host with many groups");
    auto lock = identity_store<posix_files>({}, directory, 0).lock();
    if (lock.why().code == errc::busy)
        return refuse(directory + " is in use, or is named twice: stop the host before recovery");
    if (!lock) return lock.why();
    std::unique_ptr<host_log> log = read_host_log(directory);
    (void)std::fflush(stdout);
    if (!log) return refuse("nothing was done, because the log in " + directory + " is unusable");
    return survivor{directory, std::move(*lock), std::move(log)};
}

std::optional<group_data> examine_group(const survivor& host, u64 group, const request& req) {
    std::optional<recovered_log> log = usable_log_of(*host.log, host.directory, group);
    if (!log) return std::nullopt;
    const std::string store = snapshots_of(host.directory, log->self);
    log_state state{{}, log->self, true, gather(*log, {}, {}), {}};
    group_data data{&host, std::move(*log), {}, {}, false, {}};

    bool is_witness = false;
    const std::vector<snapshot_manifest> readable = readable_snapshots(store, is_witness);
    for (const snapshot_manifest& each : readable) {
        const snapshot_chain links = chain_of(readable, each.meta.id);
        if (links.empty()) continue;
        state.log.snapshot = resolve(links).meta;
        const core::start_action action = core::reconcile(state.log).action;
        if (action == core::start_action::damaged) continue;
        const auto path_of = [&](const snapshot_manifest* snapshot) {
            return store + "/snap-" + snapshot_disk::name_of(snapshot->meta.id);
        };
        for (const snapshot_manifest* link : links) data.snapshot.push_back(path_of(link));
        for (const auto* older = &readable.back(); each.codec != 0 && older != &each; --older)
            data.possible_bases.push_back(path_of(older));
        data.snapshot_info = *state.log.snapshot;
        data.replaces_log = action == core::start_action::reset_to_snapshot;
        data.members = data.replaces_log ? each.meta.members : newest_configuration(state.log);
        return data;
    }

    state.log.snapshot.reset();
    const core::start_plan plan = core::reconcile(state.log);
    if (plan.action == core::start_action::damaged) {
        if (is_witness) {
            std::printf("  group %llu: %s is a witness, which stores no state\n", n(group),
                        host.directory.c_str());
            return std::nullopt;
        }
        state.corruption = damage_of(plan);
        state.corruption->file = store;
    }
    if (!report_startup_problems(state, req)) return std::nullopt;
    data.members = newest_configuration(state.log);
    return data;
}

error write_snapshots(const identity& group, const group_data& data, const std::string& directory,
                      const std::function<bool(u64, u64)>& on_progress) {
    const std::string root = directory + "/snap";
    const auto uncounted = [&](u64, u64) { return on_progress(0, data.snapshot_info.bytes); };
    for (const std::string& base : data.possible_bases) {
        if (const error why = write_snapshot(group, {base}, root, uncounted)) return why;
    }
    return write_snapshot(group, data.snapshot, root, on_progress);
}

}  // namespace inspect
