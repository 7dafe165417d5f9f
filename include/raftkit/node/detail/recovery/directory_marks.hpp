#pragma once
// The Storage concept has neither a lock nor an atomic rename. Two files in the data directory
// therefore keep two processes from using one custom log, and protect its recovery.

#include <algorithm>
#include <string>

#include <raftkit/base/detail/errors/storage.hpp>
#include <raftkit/core/types.hpp>
#include <raftkit/io/files.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace detail::recovery {

/// The names of the lock files begin with this text. Several nodes may share one directory.
inline constexpr const char* custom_log_lock = "raftkit.lock-";
/// This file exists until the copy into a new node's components is complete. It blocks open().
inline constexpr const char* unfinished_marker = "raftkit.recovering";

/// Returns whether the name of a file in `directory` begins with `prefix`.
template <class Files>
bool has_file(Files files, const std::string& directory, const char* prefix) {
    const auto names = files.list(directory);
    const auto matches = [prefix](const std::string& name) { return name.starts_with(prefix); };
    return names && std::any_of(names->begin(), names->end(), matches);
}

/// Takes the lock that a running node with a custom Storage holds. Fails with `busy` if it is held.
inline result<posix_file> lock_custom_log(const std::string& directory, const identity& owner) {
    const std::string node = std::to_string(owner.group) + "-" + std::to_string(owner.self.value);
    result<posix_file> held = posix_files{}.lock(directory + "/" + custom_log_lock + node);
    if (held.why().code != errc::busy) return held;
    return about({errc::busy, held.why().os, storage_errors.member_running}, directory);
}

}  // namespace detail::recovery

RAFTKIT_NAMESPACE_END
