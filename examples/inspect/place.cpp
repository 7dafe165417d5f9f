// Resolves a path from the command line to a snapshot. The path can name a single snapshot. It can
// name a snapshot store, whose newest snapshot is then used. It can also name a node's data
// directory, whose running server is then asked for a current snapshot.

#include <errno.h>
#include <fcntl.h>

#include <algorithm>
#include <vector>

#include <serving/snapshot_client.hpp>

#include "archive.hpp"
#include "commands.hpp"

namespace inspect {

namespace {

using given = serving::given_snapshot;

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

result<snapshot_reader_t> open_newest(const std::string& store) {
    posix_files files;
    const auto all = published_in(files, store);
    if (!all) return all.why();
    for (const std::string& each : *all) {
        auto opened = open_directory(each);
        if (!opened || !is_unfinished(opened->manifest())) return opened;
    }
    return refuse(store + " has no snapshot");
}

// Opens the snapshot that `place` selects from the archived snapshots in `all`. Fails if `all`
// spans several backup histories, because only their logs would show which history is the newest.
result<snapshot_reader_t> open_archived(const std::string& place, std::vector<archived>& all) {
    if (all.size() == 1 && snapshot_disk::id_in(place.substr(place.rfind('/') + 1), ""))
        return std::move(all[0].stored);
    const auto past_of = [](const archived& of) { return of.path.substr(0, of.path.rfind('/')); };
    if (!all.empty() && past_of(all.front()) != past_of(all.back()))
        return refuse(place +
                      " contains several backup histories: name one snapshot (inspect list " +
                      place + ")");
    for (archived& each : all) {
        if (!each.stored || is_piece_of_log(each.stored->manifest())) continue;
        remark(
            place + ": using the newest snapshot, at index " +
            std::to_string(each.stored->manifest().meta.id.at.index.value) +
            ". The archived log after that index is not included: use backup restore to apply it");
        return std::move(each.stored);
    }
    return refuse(
        place +
        " contains only archived log entries: use backup restore to build a snapshot from them");
}

result<snapshot_reader_t> open_stopped(const std::string& node, const std::string& why) {
    auto newest = open_newest(store_of(node));
    if (!newest) return newest;
    posix_files files;
    const snapshot_manifest& of = newest->manifest();
    const u64 index = of.meta.id.at.index.value, last = last_entry(files, node).value;
    remark(node + ": " + why + ". Using the newest snapshot (index " + std::to_string(index) +
           ", saved " + time_of(of.created_at_unix_ms) + "), which lacks the last " +
           std::to_string(std::max(last, index) - index) + " log entries");
    return newest;
}

given ask(const std::string& node) {
    progress bar("saving");
    return serving::ask_for_snapshot(node, [&](u64 done, u64 all) { bar(done, all); });
}

result<snapshot_reader_t> open_state(const std::string& node) {
    for (int tries = 1;; ++tries) {
        given state = ask(node);
        if (state.how == given::outcome::nobody) return open_stopped(node, state.text);
        const bool named = snapshot_disk::published_id(state.text).has_value();
        if (state.how == given::outcome::refused || !named) {
            return refuse(
                node + ": the server did not provide a current snapshot: " + state.text +
                ". To use an older snapshot, name that snapshot's directory (inspect list " + node +
                ")");
        }
        auto opened = open_pinned(store_of(node) + "/" + state.text);
        // The server may have renamed the snapshot's directory just before this program opened it.
        // Request a snapshot again in that case.
        if (!opened && opened.why().code == errc::not_found && tries < 3) continue;
        pins.push_back(std::move(state.pin));
        if (opened && !state.remark.empty()) remark(node + ": " + state.remark);
        return opened;
    }
}

}  // namespace

std::string store_of(const std::string& place) {
    posix_files files;
    const std::string inner = place + "/snap";
    const error why = files.list(inner).why();
    const bool missing = why.code == errc::not_found || why.os == ENOTDIR;
    return missing ? place : inner;  // an unreadable snap directory does not count as missing
}

result<snapshot_reader_t> open_directory(const std::string& path) {
    return snapshot_reader_t::of(open_published(posix_files(), path));
}

result<snapshot_reader_t> open_snapshot(const std::string& place) {
    posix_files files;
    if (files.open(place + "/" + snapshot_disk::manifest_name, {})) return open_directory(place);
    const auto names = files.list(place);
    const bool of_node = names && std::any_of(names->begin(), names->end(), is_of_log);
    if (of_node) return open_state(place);
    if (auto all = archived_in(place)) return *all ? open_archived(place, **all) : all->why();
    return open_newest(store_of(place));
}

}  // namespace inspect
