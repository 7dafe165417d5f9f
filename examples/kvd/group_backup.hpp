#pragma once
// With --groups, --begin-with names a directory that has one snapshot for each group, in the
// subdirectories 1, 2, 3 and so on.

#include <string>

#include <raftkit/snapshot/manifest.hpp>

#include "options.hpp"

namespace kvd {

/// Returns the directory of the snapshot of `group`. The group's subdirectory may be the snapshot
/// itself, or a snapshot store, whose newest snapshot is then used.
std::string group_backup_directory(const options& opts, raftkit::u64 group);

/// Reads all snapshots, and checks that each contains only keys of its own group. Returns an error
/// message or "". On success, `digest` identifies the contents of all snapshots.
std::string check_group_backups(const options& opts, raftkit::digest128& digest);

}  // namespace kvd
