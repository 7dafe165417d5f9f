#pragma once
// Builds a database file from the output of `sqlite3 .dump`, which arrives in chunks.

#include <string>
#include <string_view>

#include "replay.hpp"

namespace sqlited {

/// Returns whether `start`, the first bytes of an upload, looks like a dump. Other SQL scripts do
/// not count, because a load replaces the whole database.
bool is_sql_dump(std::string_view start);

/// Returns the length of the first statement in `sql`, including its semicolon, or 0 if that
/// statement is incomplete. `sql` must not contain a NUL byte.
std::size_t statement_length(std::string_view sql);

/// Executes a dump in an empty file, with the same result on every node. An error from any
/// function means a failure of this node, such as a disk error.
class dump_loader {
public:
    /// Opens the empty file at `path`. The step limit in `around` applies to the whole dump.
    static raftkit::result<std::unique_ptr<dump_loader>> open(const std::string& path,
                                                              const surroundings& around,
                                                              bool ignores_checks);

    /// Executes the statements that `chunk` completes. Does nothing once the dump has failed.
    raftkit::result<void> append(std::string_view chunk);
    /// Returns why the dump is rejected, or "" if it was executed completely.
    raftkit::result<std::string> finish();

    dump_loader(connection db, const surroundings& around);

private:
    raftkit::result<void> execute(std::string_view sql);

    connection db_;
    replay scope_;
    std::string pending_;  // The text after the last complete statement.
    std::string objection_;
    u64 line_ = 1;
    bool saw_transaction_ = false;
};

}  // namespace sqlited
