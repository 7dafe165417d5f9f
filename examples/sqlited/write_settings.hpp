#pragma once
// The SQLite settings under which log entries execute. The writing connection is configured from
// this table, and a query for one of these pragmas is answered from it.

#include <string_view>

namespace sqlited {

/// A pragma of the writing connection, with its value as SQLite reports it.
struct write_setting {
    std::string_view pragma;
    std::string_view value;
};

/// The pragmas under which log entries execute. Changing a value changes the effect of the entries
/// that are already in the log, except for `synchronous`. For that pragma, 1 (NORMAL) suffices,
/// because transactions that are lost in a power failure are replayed from the Raft log.
inline constexpr write_setting write_settings[] = {{"synchronous", "1"},
                                                   {"foreign_keys", "1"},
                                                   {"recursive_triggers", "1"},
                                                   {"trusted_schema", "0"}};

}  // namespace sqlited
