#pragma once
// The Storage concept has neither a lock nor an atomic rename. Two files in the data directory
// therefore protect the recovery of custom components.

#include <algorithm>
#include <string>

#include <raftkit/base/result.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace detail::recovery {

/// A node with a custom Storage locks this file until its handle is destroyed.
inline constexpr const char* custom_log_lock = "raftkit.lock";
/// This file exists until the copy into a new node's components is complete. It blocks open().
inline constexpr const char* unfinished_marker = "raftkit.recovering";

template <class Files>
bool has_file(Files files, const std::string& directory, const char* name) {
    const auto names = files.list(directory);
    return names && std::find(names->begin(), names->end(), name) != names->end();
}

}  // namespace detail::recovery

RAFTKIT_NAMESPACE_END
