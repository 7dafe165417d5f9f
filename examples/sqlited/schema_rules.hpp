#pragma once
// What a schema must be like, so that nodes go on with it, and all in the same way. Asked before a
// change counts: of a request that made one, and of a file that is loaded.

#include <string>

#include "replay.hpp"

namespace sqlited {

// The server's own tables. Nothing else may have such a name, or point at them.
inline constexpr const char* position_table =
    "CREATE TABLE raftkit_position(at_index INTEGER, at_term INTEGER)";
inline constexpr const char* load_table =
    "CREATE TABLE raftkit_load(at INTEGER PRIMARY KEY, load INTEGER, bytes BLOB)";

// Why not, in words; empty if it is as it must be. An error: it can't be read.
raftkit::result<std::string> objection_to_schema(const connection& on, sql_rules rules);
// The same of a database that somebody else made, with all that is in it.
raftkit::result<std::string> objection_to_file(const connection& on, sql_rules rules,
                                               const surroundings& around, bool ignores_checks);

/// Returns why a later statement could corrupt the database through a trigger or an index of this
/// schema, or "". `objection_to_schema` includes this check under the rules of 0.3.
raftkit::result<std::string> objection_to_unsafe_objects(const connection& on);

/// Returns the number of virtual tables in the schema.
raftkit::result<sqlite3_int64> count_virtual_tables(const connection& on);

}  // namespace sqlited
