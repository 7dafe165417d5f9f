#pragma once
// Makes a node or a hosted group save deltas between full snapshots:
//
//   auto first = open<word_set>(options.with(incremental_snapshots{}));

#include <utility>

#include <raftkit/snapshot/store/chained.hpp>
#include <raftkit/snapshot/store/file.hpp>

RAFTKIT_NAMESPACE_BEGIN

/// An argument of open_options::with() that makes the node save deltas between full snapshots, in
/// its data directory. The state machine must have capture_delta(), or a typed state that holds
/// copy-on-write containers. `Merge` is the optional second argument of `chained`. See
/// docs/guides/snapshot-stores.md.
template <class Merge = no_merge>
struct incremental_snapshots {
    /// Tells open() to call wrap().
    static constexpr bool wraps_default_store = true;
    /// Returns the store that the node uses instead of `files`.
    static auto wrap(file_snapshots files) {
        return chained<file_snapshots, Merge>(std::move(files));
    }
};

RAFTKIT_NAMESPACE_END
