#pragma once
// The file that holds the state, and how another one takes its place. A directory has
//
//   state.sqlite -> state-4.sqlite     the link says which one counts: an install swaps it by
//   rename state-4.sqlite, -wal, -shm         the state, and SQLite's own log of it state-5.sqlite
//   is being filled by a restore; the next start removes it
//
// Each file has a name of its own for ever, so that no log of SQLite is ever found beside another
// file than its own.

#include <raftkit/concepts/state_machine.hpp>
#include <raftkit/io/files.hpp>

#include "connection.hpp"
#include "held_log.hpp"
#include "replay.hpp"
#include "write_settings.hpp"

namespace sqlited {

/// A read transaction that keeps seeing the state as of one log entry while later entries are
/// applied. It may be handed to another thread.
struct pinned_state {
    held_log log;  // Declared first, so that it ends after the transaction.
    connection reader;
    raftkit::log_id at;
};

// An open state: one connection that writes, and the options that every connection to it needs.
class state_file {
public:
    // Of the state that counts in this directory, or a new, empty one.
    // Requires: nobody else uses it.
    static raftkit::result<std::unique_ptr<state_file>> open(const std::string& directory);
    // Removes the file, if another one has taken its place.
    ~state_file();
    state_file(state_file&&) = delete;

    const connection& writer() const noexcept { return writer_; }
    const std::string& path() const noexcept { return path_; }
    // A connection that only reads; it sees one moment while it is in a transaction. Any thread.
    raftkit::result<connection> reader(const char* vfs = nullptr) const;
    /// Frees the space of SQLite's WAL, unless a reader still needs it. Only `apply`'s thread calls
    /// it. Returns false if a reader or an error has prevented the truncation.
    bool try_truncate_wal() const;
    // For a transaction that lasts: ends after it.
    held_log hold_log() const { return {path_, long_readers_}; }
    /// Call this before a query's transaction. It may wait, but not beyond `until`.
    query_scope begin_query(raftkit::instant until) const { return {path_, *long_readers_, until}; }
    /// Pins the current state, in constant time. Fails if no connection can be opened.
    raftkit::result<pinned_state> pin() const;

    // The last entry that is in the state: kept in the same transaction as what the entry did.
    raftkit::result<raftkit::log_id> position() const;
    raftkit::result<void> set_position(raftkit::log_id at) const;

    /// Replaces the writing connection with a new one. The connection supports the schemas of 0.3
    /// if `rules` are those of 0.3, or if the file has a settings table.
    raftkit::result<void> reconnect(sql_rules rules = sql_rules::of_0_2);
    /// Records memory that a request has left in the writing connection, and returns the total.
    u64 add_cached_bytes(u64 bytes) noexcept { return cached_bytes_ += bytes; }
    /// Returns whether the file had a settings table when the writing connection was opened.
    bool has_settings() const noexcept { return settings_.has_value(); }
    /// Returns whether the file had a virtual table when the writing connection was opened.
    bool has_virtual_tables() const noexcept { return has_virtual_tables_; }
    /// Returns whether another program made the file, which therefore had no log position.
    bool is_foreign() const noexcept { return is_foreign_; }
    /// Returns the settings under which the next entry of 0.3 executes.
    raftkit::result<replicated_settings> settings() const;

    // By at most so many pages from now on; a transaction that needs more fails as on a full disk.
    raftkit::result<void> let_grow(u64 pages) const;

    // From now on this file is the state: O(1). The old one removes itself when it is destroyed.
    raftkit::result<void> take_over(state_file& old) noexcept;
    u64 number() const noexcept { return number_; }
    /// Returns the flag that is set once a check has found this file corrupt. Thread-safe.
    const std::shared_ptr<std::atomic<bool>>& corrupt_flag() const noexcept { return corrupt_; }

private:
    friend class incoming_file;
    state_file(std::string directory, u64 number);
    raftkit::result<void> become_the_state() const noexcept;

    std::string directory_, path_;
    u64 number_, cached_bytes_ = 0;
    std::shared_ptr<long_readers> long_readers_ = std::make_shared<long_readers>();
    std::shared_ptr<std::atomic<bool>> corrupt_ = std::make_shared<std::atomic<bool>>(false);
    connection writer_;
    statement set_position_;
    std::optional<replicated_settings> settings_;
    bool replaced_ = false, has_virtual_tables_ = false, is_foreign_ = false;
};

// A state that arrives in pieces, in any order, beside the one that counts. Dropped, it is gone.
class incoming_file {
public:
    // `number`: of no other file of the directory.
    static raftkit::result<incoming_file> create(const std::string& directory, u64 number);

    raftkit::result<void> write(u64 offset, raftkit::byte_span bytes);
    /// Returns the file's path, so that SQLite can fill the file instead of `write`.
    const std::string& path() const noexcept { return made_->path(); }
    // Everything is there: makes it durable and opens it as the state of `at`.
    raftkit::result<std::unique_ptr<state_file>> finish(raftkit::log_id at,
                                                        sql_rules rules = sql_rules::of_0_2);

private:
    raftkit::posix_files files_;
    raftkit::posix_file file_;
    std::unique_ptr<state_file> made_;  // without a connection; removes what is written
    u64 end_ = 0;
};

}  // namespace sqlited
