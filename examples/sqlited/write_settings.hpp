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

/// Changing a value changes how stored entries execute. `synchronous` is the exception: NORMAL
/// suffices because entries that a power failure takes back are replayed from the Raft log.
inline constexpr write_setting write_settings[] = {{"synchronous", "1"},
                                                   {"foreign_keys", "1"},
                                                   {"recursive_triggers", "1"},
                                                   {"trusted_schema", "0"}};

}  // namespace sqlited
