#pragma once
// The snapshot directories of a host. Each replica has its own, `<root>/<group>-<incarnation>`, so
// a replica that is added again never meets the snapshots of its predecessor.
//
// Invariant: a directory is deleted only if the log durably records that its replica is gone, by a
// tombstone or by a later replica of the same group.

#include <charconv>
#include <optional>
#include <string>

#include <raftkit/base/detail/errors/hosts.hpp>
#include <raftkit/node/hosting/scheduler.hpp>
#include <raftkit/snapshot/store/durable_files.hpp>
#include <raftkit/snapshot/store/file.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace detail {

// Returns the replica to which hosting::snapshot_directory_name() gives the name `name`, if any.
inline std::optional<identity> replica_of_directory(const std::string& name) {
    identity replica;
    const char* const end = name.data() + name.size();
    const char* const dash = std::from_chars(name.data(), end, replica.group).ptr;
    if (dash == end) return std::nullopt;
    (void)std::from_chars(dash + 1, end, replica.incarnation, 16);
    replica.incarnation <<= 16;
    if (hosting::snapshot_directory_name(replica) != name) return std::nullopt;
    return replica;
}

// Returns the replicas that have a directory in `root`. A missing `root` is not an error.
template <class Files>
result<std::vector<identity>> replicas_with_snapshots(Files& files, const std::string& root) {
    const result<std::vector<std::string>> names = files.list(root);
    if (!names && names.why().code != errc::not_found) return names.why();
    std::vector<identity> replicas;
    for (const std::string& name : names ? *names : std::vector<std::string>()) {
        if (const auto replica = replica_of_directory(name)) replicas.push_back(*replica);
    }
    return replicas;
}

}  // namespace detail

namespace hosting {

/// Deletes the snapshots of a replica whose removal is durable. Blocks. A missing directory is not
/// an error. If a crash interrupts the deletion, open_with_snapshots() completes it.
template <class Files>
result<void> delete_snapshots(Files files, const std::string& root, const identity& replica) {
    const std::string directory = root + "/" + snapshot_directory_name(replica);
    const result<std::vector<std::string>> names = files.list(directory);
    if (!names) return names.why().code == errc::not_found ? error{} : names.why();
    for (const std::string& name : *names) {
        if (const error why = snapshot_disk::remove_tree(files, directory + "/" + name).why())
            return why;
    }
    return snapshot_disk::remove_tree(files, directory);
}

/// Deletes the snapshots of each replica of `group` that `log` durably records as removed or
/// replaced. If `group` is 0, it does so for all groups. Blocks. Continues after a failure, and
/// returns the first one.
template <class Files>
result<void> delete_obsolete_snapshots(const shared_log& log, Files files, const std::string& root,
                                       u64 group = 0) {
    const result<std::vector<identity>> replicas = detail::replicas_with_snapshots(files, root);
    if (!replicas) return replicas.why();
    error first_failure;
    for (const identity& replica : *replicas) {
        if (group != 0 && replica.group != group) continue;
        const std::optional<stored_group> stored = log.find(replica.group);
        const bool is_gone = stored ? !same_directory(stored->self.incarnation, replica.incarnation)
                                    : log.was_removed(replica.group);
        if (!is_gone || !log.is_durable(replica.group)) continue;
        const error why = delete_snapshots(files, root, replica).why();
        if (!first_failure) first_failure = why;
    }
    return first_failure;
}

/// Opens `host`, whose groups keep their snapshots in `root`. Creates that directory, and deletes
/// the snapshots of replicas that were removed. Blocks.
///
/// Fails as scheduler::open() does. If there are snapshots but no log, it fails with `corrupt` and
/// changes nothing, because the host would otherwise start as if it had never stored a group.
template <class Files>
result<void> open_with_snapshots(scheduler& host, Files files, const std::string& root) {
    if (const error why = check_host_options(host.options())) return why;
    const result<std::vector<identity>> replicas = detail::replicas_with_snapshots(files, root);
    if (!replicas) return replicas.why();
    if (!replicas->empty()) {
        const result<bool> has_log = host.log().exists();
        if (!has_log) return has_log.why();
        if (!*has_log)
            return detail::about({errc::corrupt, 0, detail::host_errors.snapshots_without_log},
                                 root);
    }

    if (const error why = host.open().why()) return why;
    if (const error why = snapshot_disk::make_durable_directory(files, root).why()) return why;
    // No replica will read these files, so a failure costs only space.
    (void)delete_obsolete_snapshots(host.log(), files, root);
    return {};
}

}  // namespace hosting

RAFTKIT_NAMESPACE_END
