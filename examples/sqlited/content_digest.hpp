#pragma once
// A checksum of a database's logical content: the schema, `user_version`, `application_id`, and
// every row with its row id. The page layout, the content of indexes and sqlited's own tables do
// not count.
//
// Members of different releases compare these digests. A change to the calculation therefore needs
// new values of `comparison_step` (comparer.hpp).

#include <atomic>

#include "connection.hpp"

namespace sqlited {

/// Reads the whole database and returns its digest. `reader` must be in a read transaction.
/// Fails with `stopped` soon after `cancelled` is set, or with SQLite's error.
raftkit::result<u64> content_digest(const connection& reader, const std::atomic<bool>& cancelled);

}  // namespace sqlited
