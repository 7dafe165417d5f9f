#pragma once
// The step of node/detail/startup/node_setup.hpp that impl.cpp compiles in precompiled mode.

#include <string>

#include <raftkit/node/detail/startup/node_setup.hpp>
#include <raftkit/snapshot/store/file_published.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace detail {

RAFTKIT_INLINE result<file_snapshots::reader> open_stored_snapshot(const std::string& directory) {
    return open_published(posix_files{}, directory);
}

}  // namespace detail

RAFTKIT_NAMESPACE_END
