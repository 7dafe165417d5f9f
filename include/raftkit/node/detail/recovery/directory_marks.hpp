#pragma once
// The Storage concept has neither a lock nor an atomic rename. Two files in the data directory
// therefore keep two processes from using one custom log, and protect its recovery.

#include <algorithm>
#include <string>
#include <utility>
#include <vector>

#include <raftkit/base/checksum.hpp>
#include <raftkit/base/detail/errors/node.hpp>
#include <raftkit/base/detail/errors/storage.hpp>
#include <raftkit/core/types.hpp>
#include <raftkit/io/files.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace detail::recovery {

/// The names of the lock files begin with this text. Several nodes may share one directory.
inline constexpr const char* custom_log_lock = "raftkit.lock-";
/// This file exists until the copy into a new node's components is complete.
inline constexpr const char* unfinished_marker = "raftkit.recovering";

/// Returns whether the name of a file in `directory` begins with `prefix`.
template <class Files>
bool has_file(Files files, const std::string& directory, const std::string& prefix) {
    const auto names = files.list(directory);
    const auto matches = [&](const std::string& name) { return name.starts_with(prefix); };
    return names && std::any_of(names->begin(), names->end(), matches);
}

/// Fails if the components that belong to `directory` hold an incomplete copy.
inline error check_recovery_finished(const std::string& directory) {
    if (!has_file(posix_files{}, directory, unfinished_marker)) return {};
    return about({errc::corrupt, 0, node_errors.recover_unfinished}, directory);
}

inline std::string lock_prefix(const identity& owner) {
    return custom_log_lock + std::to_string(owner.group) + "-" + std::to_string(owner.self.value) +
           "-";
}
inline result<posix_file> take_lock(const std::string& directory, const std::string& name) {
    result<posix_file> held = posix_files{}.lock(directory + "/" + name);
    if (held.why().code != errc::busy) return held;
    return about({errc::busy, held.why().os, storage_errors.member_running}, directory);
}

/// Takes the lock of a running node or host with a custom Storage. Members of different clusters
/// may share an id and a directory, so the lock also depends on the cluster name and the address.
/// Fails only with `busy`, because such a node may have no usable directory.
template <class Options>
result<posix_file> lock_running_member(const Options& options, const identity& owner) {
    std::string place = options.node.cluster_name;
    for (const auto& [id, address] : options.addresses) {
        if (id == owner.self) place += " " + address;
    }
    const std::string name = lock_prefix(owner) + std::to_string(crc32c(as_bytes(place)));
    result<posix_file> held = take_lock(options.directory, name);
    if (!held && held.why().code != errc::busy) return posix_file();
    return held;
}

/// Takes every lock that `owner` has ever held in `directory`. Fails with `busy` if it is running.
inline result<std::vector<posix_file>> lock_stopped_member(const std::string& directory,
                                                           const identity& owner) {
    const result<std::vector<std::string>> names = posix_files{}.list(directory);
    if (!names) return names.why();
    std::vector<posix_file> locks;
    for (const std::string& name : *names) {
        if (!name.starts_with(lock_prefix(owner))) continue;
        result<posix_file> held = take_lock(directory, name);
        if (!held) return held.why();
        locks.push_back(std::move(*held));
    }
    return locks;
}

}  // namespace detail::recovery

RAFTKIT_NAMESPACE_END
