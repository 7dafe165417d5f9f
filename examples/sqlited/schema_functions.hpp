#pragma once
// With `trusted_schema` off, an index, check, default, view or trigger may use only the functions
// and virtual tables that are marked as innocuous. SQLite 3.40 omits that mark from JSON, FTS5 and
// R-tree, although they have no side effects. This file adds it.

#include "connection.hpp"

namespace sqlited {

/// Lets the schema of `writer` use JSON functions, FTS5 and R-tree. Entries of 0.2 that use them
/// must keep failing, so call this only for a database that entries of 0.3 write.
raftkit::result<void> allow_extensions_in_schema(const connection& writer);

}  // namespace sqlited
