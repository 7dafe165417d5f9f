#pragma once
// The state machine: a SQLite database that is changed by log entries alone. It is durable by
// itself: the position of the last entry is part of that entry's own transaction, so each entry has
// its effect once, whenever the process dies. entry.hpp has the format of the entries.

#include <atomic>
#include <mutex>

#include <raftkit/concepts/state_machine.hpp>

#include "comparer.hpp"
#include "entry.hpp"
#include "page_image.hpp"
#include "replay.hpp"
#include "state_file.hpp"

namespace sqlited {

class database {
    // Images share this state, because they may outlive the database.
    struct scan_state {
        std::atomic<raftkit::instant> until{raftkit::never};  // what takes longer is broken off
        std::atomic<bool> is_verifying{false};
    };
    struct shared {
        std::string directory;
        raftkit::posix_file lock;
        u64 next_number = 0;    // of a file
        raftkit::error failed;  // an install could not be finished: the node must not go on
        std::shared_ptr<scan_state> scans = std::make_shared<scan_state>();
        std::string link;          // The path that an error about corruption points to.
        mutable std::mutex guard;  // of the pointer: queries take it from other threads
        std::shared_ptr<state_file> live;

        std::shared_ptr<state_file> swap(std::unique_ptr<state_file> next);
    };

public:
    class restore_writer {
    public:
        raftkit::result<void> write(const raftkit::chunk& piece);
        void commit() noexcept;

    private:
        friend class database;
        restore_writer(shared& into, incoming_file file, raftkit::log_id at)
            : into_(&into), file_(std::move(file)), at_(at) {}

        shared* into_;
        incoming_file file_;
        raftkit::log_id at_;
        std::unique_ptr<state_file> filled_;
        std::shared_ptr<state_file> old_;  // dies with this writer, on the work executor
    };

    /// The command version. Version 1 added the entry kinds from `request` on, version 2 added the
    /// rules of 0.4, and version 3 added `load_ignoring_checks`.
    static constexpr u32 commands = 3;
    /// The leader calls this before it appends an entry. Fails with `incompatible` if the entry
    /// needs a higher command version than the cluster has agreed on.
    static constexpr auto check_command = +[](raftkit::byte_span bytes, u32 agreed) noexcept {
        const std::optional<entry> next = decode_entry(bytes);
        if (next && next->command_version() <= agreed) return raftkit::error{};
        return raftkit::error{raftkit::errc::incompatible, 0, "the feature level is too low"};
    };

    /// Returns true for the entry that discards an upload, which a full node must still accept.
    static bool frees_space(std::string_view bytes) noexcept {
        const std::optional<entry> next = decode_entry(raftkit::as_bytes(bytes));
        return next && next->kind == entry_kind::load_end &&
               raftkit::byte_reader(next->body).take_u64() == 0;
    }

    /// Fails with `busy` if another process has the directory. The node rejects writes while less
    /// than `free_bytes_min` is free, which leaves space for the entries that it has accepted.
    static raftkit::result<database> open(const std::string& directory,
                                          u64 free_bytes_min = 16u << 20);
    /// Passes the marks and claims that are applied from now on to `observer`, which must outlive
    /// the last call of `apply`.
    void compare_with(comparer& observer) noexcept { comparer_ = &observer; }
    /// Sets a function that `apply` calls with a warning while it waits for disk space.
    void warn_with(std::function<void(const std::string&)> warn) { warn_ = std::move(warn); }

    // StateMachine. An error of apply() is this node's trouble (its disk, its memory) and stops it;
    // what is wrong with a statement is a reply, the same on every node. On a full disk, apply()
    // waits for space.
    raftkit::result<void> apply(const raftkit::command& next, raftkit::reply_sink& out);
    raftkit::result<page_image> capture();
    raftkit::result<restore_writer> restore(const raftkit::snapshot_meta& of);
    raftkit::log_id durable_index() const noexcept { return opened_at_; }
    /// Fails with `corrupt` if a check has found the current file corrupt, or with `no_space`.
    raftkit::result<void> check_storage();

    /// Checks the whole file after a query has reported corruption, which SQL can also provoke in
    /// an intact file. Thread-safe. Returns at once if another thread is already checking.
    void verify() const;

    // Any thread. The file lives as long as somebody has it.
    std::shared_ptr<const state_file> now() const;
    // Any thread, and signal handlers: what is applied then is broken off, as by a crash.
    void break_off_at(raftkit::instant when) const noexcept {
        static_assert(std::atomic<raftkit::instant>::is_always_lock_free);
        shared_->scans->until = when;
    }
    raftkit::instant broken_off_at() const noexcept { return shared_->scans->until; }

private:
    database() = default;
    using reply = raftkit::result<std::string>;
    reply execute_entry(raftkit::log_id at, const entry& next);
    reply retry_with_space(raftkit::log_id at, const entry& next);
    page_image::source_check check_of(const state_file& file) const;
    reply execute_sql(raftkit::log_id at, const entry& next);
    reply retry_with_new_indexes(raftkit::log_id at, entry next);
    reply execute(raftkit::log_id at, const entry& next);
    reply take_piece(raftkit::log_id at, u64 load, raftkit::byte_span body);
    reply execute_request(raftkit::log_id at, const entry& request);
    reply vacuum(raftkit::log_id at);
    struct upload {
        u64 id, bytes;
        sql_rules rules;
        surroundings around;
        bool ignores_checks = false;
    };
    struct loaded {
        std::unique_ptr<state_file> file;
        std::string objection;  // why not; empty if the file may be the state
    };
    reply end_load(raftkit::log_id at, const upload& of);
    raftkit::result<loaded> check_load(raftkit::log_id at, const upload& of);
    raftkit::result<loaded> assemble_and_check(raftkit::log_id at, const upload& of);
    raftkit::result<std::string> assemble(const upload& of, incoming_file& into);
    raftkit::result<void> adopt_settings(state_file& file) const;
    raftkit::result<void> replace_state(std::unique_ptr<state_file> next);
    reply give_up(u64 load, std::string_view why);

    std::unique_ptr<shared> shared_;
    raftkit::log_id opened_at_;
    comparer* comparer_ = nullptr;
    std::function<void(const std::string&)> warn_;
    u64 free_bytes_min_ = 0;
    bool has_space_ = false;         // Enough space was free, and no entry has been applied since.
    bool wal_holds_upload_ = false;  // The WAL has not been truncated since a discarded upload.
};

}  // namespace sqlited
