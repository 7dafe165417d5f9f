#pragma once
// With --groups, --begin-with names a directory that has one snapshot for each group, in the
// subdirectories 1, 2, 3 and so on.

#include <string>

#include <raftkit/snapshot/store/file.hpp>
#include <raftkit/snapshot/store/file_published.hpp>

#include "options.hpp"

namespace kvd {

using backup_reader = raftkit::snapshot_disk::chain_reader<raftkit::file_snapshots::reader>;

/// Opens the snapshot of `group`. Its subdirectory may be the snapshot itself, or a snapshot store,
/// whose newest snapshot is then read together with its bases.
raftkit::result<backup_reader> open_group_backup(const options& opts, raftkit::u64 group);

/// Reads all snapshots, and checks that each contains only keys of its own group. Returns an error
/// message or "". On success, `digest` identifies the contents of all snapshots.
std::string check_group_backups(const options& opts, raftkit::digest128& digest);

}  // namespace kvd
