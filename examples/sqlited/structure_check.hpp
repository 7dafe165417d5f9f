#pragma once
// Detects corruption of a database's pages and records. SQLite stores no checksums, so a changed
// value in an intact structure is not detected.

#include "replay.hpp"

namespace sqlited {

/// Returns whether `why` is SQLite's report of a malformed file.
bool is_malformed(const raftkit::error& why) noexcept;

/// Reads the whole database through the reader of a `pinned_state`. Fails with `corrupt` only for
/// faults that SQL cannot cause, with `stopped` once `until` has passed, or with an I/O error.
raftkit::result<void> check_structure(const connection& reader,
                                      const std::atomic<raftkit::instant>& until);

/// Runs REINDEX in the open transaction of `writer`. If a table's rows do not fit an index and SQL
/// is the likely cause, that index stays unchanged. Otherwise this node may be corrupt, and the
/// call fails with `corrupt`. is_malformed() is false for that error.
raftkit::result<void> rebuild_indexes(const connection& writer);

}  // namespace sqlited
