#pragma once
// The file system under the connection that writes: the system's own, but its clock is the entry's,
// and it remembers whether the disk was full. SQLite says "full" also of a table that has no ids
// left and of a database that has reached its limit, which are the same on every node.

#include <optional>

#include "connection.hpp"

namespace sqlited {

// Its name.
const char* writer_files();

// For this thread. Without a time the clock is the system's.
void set_entry_time(std::optional<raftkit::i64> unix_ms);
// Once `ended` says so, nothing more is read. SQLite 3.40 does not ask its progress handler while
// it checks the pages of a whole file.
void set_end_of_reads(bool (*ended)());
void forget_full_disk();
bool disk_was_full();

/// Records this thread's first failed file operation, and fails all later writes while it exists.
/// SQLite reports some such failures as ordinary SQL errors, and that result must not be committed.
class io_failure_latch {
public:
    io_failure_latch() noexcept;
    io_failure_latch(io_failure_latch&&) = delete;
    ~io_failure_latch();

    /// Returns SQLite's code for the failure, or SQLITE_OK.
    int code() const noexcept { return code_; }

private:
    int code_ = SQLITE_OK;
};

}  // namespace sqlited
