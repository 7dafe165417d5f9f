// Resolves a path from the command line to a snapshot. The path can name a single snapshot. It can
// name a snapshot store, whose newest snapshot is then used. It can also name a node's data
// directory, whose running server is then asked for a current snapshot.

#include <errno.h>
#include <fcntl.h>

#include <algorithm>
#include <vector>

#include <raftkit/snapshot/delta.hpp>
#include <raftkit/snapshot/store/deduplicating.hpp>

#include "archive.hpp"
#include "commands.hpp"
#include "snapshot_client.hpp"

namespace inspect {

namespace {

// The sockets to servers and the snapshot directories stay open until this program exits. A server
// keeps a snapshot's files only while this program is connected. Its retention policy can still
// rename the directory, so the files are read through the open descriptor.
std::vector<raftkit::tcp_socket> pins;
std::vector<posix_file> directories;

result<snapshot_reader_t> open_pinned(const std::string& path) {
    directories.emplace_back(::open(path.c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC));
    const std::string fixed = "/proc/self/fd/" + std::to_string(directories.back().fd());
    posix_files files;
    return open_directory(files.list(fixed) ? fixed : path);
}

// If `newest`, which is stored in `path`, is a delta, combines it with the snapshots that it builds
// on. A delta alone is not a usable state.
result<snapshot_reader_t> with_bases(result<snapshot_reader_t> newest, const std::string& path) {
    // Only its decrypted manifest shows whether an encrypted snapshot is a delta.
    if (has_keys()) newest = decrypt(std::move(newest));
    if (!newest || !is_delta(newest->manifest())) return newest;
    return snapshot_reader_t::wrap(snapshot_disk::open_chain(path, [&](const std::string& link) {
        // NOLINTNEXTLINE(clang-analyzer-cplusplus.Move): the path of a base never equals `path`.
        return link == path ? std::move(newest) : decrypt(open_pinned(link));
    }));
}

result<snapshot_reader_t> open_newest(const std::string& store) {
    posix_files files;
    const auto all = published_in(files, store);
    if (!all) return all.why();
    for (const std::string& each : *all) {
        auto opened = open_directory(each);
        if (!opened || !is_partial_install(opened->manifest()))
            return with_bases(std::move(opened), each);
    }
    return refuse(store + " has no snapshot");
}

// Opens the snapshot that `location` selects from the archived snapshots in `all`. Fails if `all`
// spans several backup histories, because only their logs would show which history is the newest.
result<snapshot_reader_t> open_archived(const std::string& location,
                                        std::vector<archived_snapshot>& all) {
    if (all.size() == 1 && snapshot_disk::id_in(location.substr(location.rfind('/') + 1), ""))
        return std::move(all[0].stored);
    const auto history_of = [](const archived_snapshot& snapshot) {
        return snapshot.path.substr(0, snapshot.path.rfind('/'));
    };
    if (!all.empty() && history_of(all.front()) != history_of(all.back()))
        return refuse(location +
                      " contains several backup histories: name one snapshot (inspect list " +
                      location + ")");
    for (archived_snapshot& each : all) {
        if (!each.stored || is_log_chunk(each.stored->manifest())) continue;
        remark(
            location + ": using the newest snapshot, at index " +
            std::to_string(each.stored->manifest().meta.id.at.index.value) +
            ". The archived log after that index is not included: use backup restore to apply it");
        return std::move(each.stored);
    }
    return refuse(
        location +
        " contains only archived log entries: use backup restore to build a snapshot from them");
}

result<snapshot_reader_t> open_stopped_node(const std::string& node, const std::string& why) {
    auto newest = open_newest(store_of(node));
    if (!newest) return newest;
    posix_files files;
    const snapshot_manifest& manifest = newest->manifest();
    const u64 index = manifest.meta.id.at.index.value, last = last_entry(files, node).value;
    remark(node + ": " + why + ". Using the newest snapshot (index " + std::to_string(index) +
           ", saved " + time_of(manifest.created_at_unix_ms) + "), which lacks the last " +
           std::to_string(std::max(last, index) - index) +
           " log entries, or more if the log is corrupt");
    return newest;
}

snapshot_response request_snapshot_with_progress(const std::string& node) {
    progress bar("saving");
    return request_snapshot(node, [&](u64 done, u64 all) { bar(done, all); });
}

result<snapshot_reader_t> open_current_state(const std::string& node) {
    for (int attempt = 1;; ++attempt) {
        snapshot_response state = request_snapshot_with_progress(node);
        if (state.status == snapshot_response::outcome::no_server)
            return open_stopped_node(node, state.text);
        const bool named = snapshot_disk::published_id(state.text).has_value();
        if (state.status == snapshot_response::outcome::rejected || !named) {
            return refuse(
                node + ": the server did not provide a current snapshot: " + state.text +
                ". To use an older snapshot, name that snapshot's directory (inspect list " + node +
                ")");
        }
        const std::string path = store_of(node) + "/" + state.text;
        auto opened = with_bases(open_pinned(path), path);
        // The server may have renamed the snapshot's directory just before this program opened it.
        // Request a snapshot again in that case.
        if (!opened && opened.why().code == errc::not_found && attempt < 3) continue;
        pins.push_back(std::move(state.pin));
        if (opened && !state.warning.empty()) remark(node + ": " + state.warning);
        return opened;
    }
}

}  // namespace

std::string store_of(const std::string& location) {
    posix_files files;
    const error why = files.list(location + "/snap").why();
    // An unreadable snap directory does not count as missing.
    const bool missing = why.code == errc::not_found || why.os == ENOTDIR;
    const std::string store = missing ? location : location + "/snap";
    return files.list(store + "/recipes") ? store + "/recipes" : store;  // a deduplicating store
}

result<snapshot_reader_t> open_directory(const std::string& path) {
    return decompress(snapshot_reader_t::wrap(
        deduplicating_snapshots::decode_backup(open_published(posix_files(), path), path)));
}

result<snapshot_reader_t> open_snapshot(const std::string& location) {
    posix_files files;
    if (files.open(location + "/" + snapshot_disk::manifest_name, {}))
        return with_bases(open_directory(location), location);
    const auto names = files.list(location);
    const bool is_data_directory = names && std::any_of(names->begin(), names->end(), is_of_log);
    if (is_data_directory) return open_current_state(location);
    if (auto all = list_archive(location))
        return *all ? open_archived(location, **all) : all->why();
    return open_newest(store_of(location));
}

}  // namespace inspect
