#pragma once
// With --groups, --begin-with names a directory that has one snapshot for each group, in the
// subdirectories 1, 2, 3 and so on.

#include <string>

#include <raftkit/snapshot/store/file.hpp>

#include "options.hpp"

namespace kvd {

/// Opens the snapshot of `group`. Its subdirectory may be the snapshot itself, or contain only the
/// snapshot, as it does after `inspect import`.
raftkit::result<raftkit::file_snapshots::reader> open_group_backup(const options& opts,
                                                                   raftkit::u64 group);

/// Reads all snapshots, and checks that each contains only keys of its own group. Returns an error
/// message or "". On success, `digest` identifies the contents of all snapshots.
std::string check_group_backups(const options& opts, raftkit::digest128& digest);

}  // namespace kvd
