#pragma once
// Lets an application read the published snapshots of a file store without opening the store.

#include <raftkit/snapshot/detail/backup.hpp>
#include <raftkit/snapshot/store/file/published.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace snapshot_disk {

/// Reads a full snapshot and its deltas as one snapshot.
using detail::chain_reader;
/// `open_chain(directory, open)` returns a chain_reader of a snapshot and those that it builds on.
/// `open(path)` opens one of them, for example with open_published(). Blocks, and fails with
/// `not_found` if a base is not in the same parent directory.
using detail::open_chain;

}  // namespace snapshot_disk

RAFTKIT_NAMESPACE_END
