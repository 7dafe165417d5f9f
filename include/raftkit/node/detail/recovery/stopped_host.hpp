#pragma once
// Reads one group out of the directory of a stopped host. All functions block.

#include <cstddef>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include <raftkit/base/detail/error_subject.hpp>
#include <raftkit/io/detail/copy_file.hpp>
#include <raftkit/io/detail/file_status.hpp>
#include <raftkit/node/detail/recovery/offline_store.hpp>
#include <raftkit/node/detail/recovery/write_steps.hpp>
#include <raftkit/port/mailbox.hpp>
#include <raftkit/snapshot/store/durable_files.hpp>
#include <raftkit/storage/shared/offline.hpp>
#include <raftkit/storage/wal/runner.hpp>
#include <raftkit/storage/wal/wal.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace detail::recovery {

template <class Files>
struct stopped_host {
    Files files;
    std::string directory;
    typename Files::handle lock;  ///< The lock on `directory`, which keeps the host from starting.
    std::unique_ptr<hosting::offline_log<Files>> log;  ///< Its read() must have succeeded.

    /// Returns the snapshot store of `replica`.
    offline_store<Files> store_of(const identity& replica) const {
        return {files, snapshots_of(directory, replica)};
    }

    /// Returns the log of `group`. If the group has lost entries, returns the log after a snapshot
    /// that covers them, or else the shortened log that a repair would leave. Returns nothing if
    /// the group is not stored, or if no usable log remains.
    std::optional<recovered_log> usable_log_of(u64 group) const {
        std::optional<recovered_log> usable = log->log_of(group);
        if (!usable || !(usable->found || log->has_discarded_tail())) return usable;
        const offline_store<Files> store = store_of(usable->self);
        const auto newest = log->has_discarded_tail() ? store.newest_intact() : store.newest();
        const log_base snapshot = newest ? log_base{newest->id.at, newest->members} : log_base{};
        if (newest && !newest->installing) usable = log->log_after(group, snapshot);
        // After a discarded tail, the snapshot can be newer than the whole log.
        if (usable->found || snapshot.at.index > usable->base.at.index)
            usable = log->repaired_log_of(group, newest ? &snapshot : nullptr);
        if (usable->found) usable.reset();
        return usable;
    }
};

inline error disk_full(const std::string& directory) {
    return about({errc::no_space, 0, node_errors.recover_disk_full}, directory);
}

// Copies a directory durably, even if its snapshots are corrupt. The store never modifies the files
// in a snapshot's subdirectory `shared`, so those are linked where possible.
template <class Files>
error copy_tree(Files& files, const std::string& from, const std::string& to) {
    const result<std::vector<std::string>> names = files.list(from);
    if (!names) return names.why();
    if (const error why = snapshot_disk::make_durable_directory(files, to).why()) return why;
    for (const std::string& name : *names) {
        const std::string source = from + "/" + name, target = to + "/" + name;
        if constexpr (links_files<Files>) {
            if (from.ends_with("/shared") && files.hard_link(source, target)) continue;
        }
        const error why = files.list(source) ? recovery::copy_tree(files, source, target)
                                             : copy_file_contents(files, source, target);
        if (why) return why;
    }
    return files.sync_directory(to).why();
}

template <class Files>
error unpack_log(const stopped_host<Files>& host, const recovered_log& log,
                 const wal_options& target) {
    const result<std::vector<run>> entries = host.log->entries_of(log);
    if (!entries) return entries.why();
    mailbox unread;
    basic_wal<Files, inline_runner> copy(target, host.files);
    identity owner = log.self;
    owner.group = identity{}.group;
    if (const error why = copy.open(owner, {&unread}).why()) return why;
    if (const error why = copy.persist({{1}, nullptr, nullptr, &log.peers, nullptr, {}}).status)
        return why;
    const std::vector<run_view> views = views_of(*entries);
    const fence_mark* const fence = log.fence ? &*log.fence : nullptr;
    const persisted done = copy.persist({{2}, &log.hard, fence, nullptr, &log.base, views});
    return done.status || done.upto == ticket{2} ? done.status : disk_full(target.directory);
}

template <class Files>
error unpack_replica(stopped_host<Files>& host, const recovered_log& log, wal_options target) {
    // Most groups have far less than one default segment.
    if (target.segment_bytes > 1U << 20) target.segment_bytes = 1U << 20;
    if (const error why = unpack_log(host, log, target)) return why;
    const offline_store<Files> store = host.store_of(log.self);
    const std::string root = target.directory + "/snap";
    // The snapshots of a deduplicating store need its pool of chunks.
    if (store.is_deduplicating())
        return copy_tree(host.files, snapshots_of(host.directory, log.self), root);
    error why = snapshot_disk::make_durable_directory(host.files, root).why();
    for (const std::string& path : store.paths()) {
        if (!why) why = copy_tree(host.files, path, root + path.substr(path.rfind('/')));
    }
    return why;
}

}  // namespace detail::recovery

RAFTKIT_NAMESPACE_END
