#pragma once
// FTS5 parses a search in quadratic time, and before version 3.43 it also recurses without a limit.
// SQL can compute the search text, so only the virtual table itself can check its size.

#include "connection.hpp"

namespace sqlited {

/// The limit on the text of one search. Stored entries depend on it.
inline constexpr u64 search_bytes_max = 64 << 10;

/// Makes a longer search on `db` fail, except in an entry with the rules of 0.3 or earlier. Call it
/// before the connection uses an FTS5 table.
raftkit::result<void> limit_searches(const connection& db);

}  // namespace sqlited
