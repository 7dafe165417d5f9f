#pragma once
// Executes a `request` entry.
//
// The whole entry is one SQLite transaction, which also stores the entry's log position, so that a
// crash cannot leave part of it behind. BEGIN, COMMIT and the commit of each independent statement
// are therefore emulated with savepoints.

#include "entry.hpp"
#include "state_file.hpp"

namespace sqlited {

/// The limit on the size of an entry's reply.
inline constexpr std::size_t reply_bytes_max = 4u << 20;

/// Returns whether the JSON list `statements` consists of a single VACUUM of the main database.
bool is_vacuum(std::string_view statements);

/// Executes `request` as the entry at `at`, and returns the JSON reply. An error means a failure of
/// this node, such as a disk error. Requires that a `breakable` is alive.
raftkit::result<std::string> run_request(state_file& file, raftkit::log_id at,
                                         const entry& request);

}  // namespace sqlited
