#pragma once
// A store of bytes for byte_log::threaded, in the SQLite database log.sqlite.

#include <algorithm>
#include <chrono>
#include <string>
#include <utility>

#include <raftkit/storage/byte_rows.hpp>

#include "sqlite_database.hpp"

namespace testing_support {

class sqlite_log {
public:
    using u64 = raftkit::u64;

    /// Opens or creates the database in an existing directory.
    static raftkit::result<sqlite_log> open(const std::string& directory) {
        auto db = sqlite_database::open(
            directory, "log.sqlite",
            "create table if not exists reserve(bytes blob);"
            "create table if not exists log(key integer primary key, bytes blob)");
        if (!db) return db.why();
        sqlite_log log(std::move(*db));
        const auto reserves = log.db_.value("select count(*) from reserve");
        if (!reserves) return reserves.why();
        log.has_reserve_ = *reserves != "0";
        if (const raftkit::error why = log.adjust_reserve()) return why;
        if (const raftkit::error why = log.db_.count_pages()) return why;
        return log;
    }

    raftkit::result<std::string> get(u64 key) {
        return db_.value("select bytes from log where key = ?", key);
    }
    raftkit::result<void> commit(const raftkit::byte_log::transaction& change) {
        if (const raftkit::error why = adjust_reserve()) return why;
        if (change.erase_begin != change.erase_end) erased_at_ = clock::now();
        raftkit::error why = db_.run("begin");
        if (!why) why = erase_rows(change);
        for (const auto& [key, bytes] : change.puts) {
            if (!why)
                why = db_.execute("replace into log values(?, ?)", key, raftkit::as_bytes(bytes));
        }
        if (!why) why = db_.run("commit");
        if (why) (void)db_.run("rollback");  // This fails if SQLite has rolled back already.
        return why ? why : db_.count_pages();
    }
    u64 bytes() const {
        return db_.used_bytes() - std::min(db_.used_bytes(), has_reserve_ ? reserve_bytes : 0);
    }
    /// Leaves space to copy the rows that one commit erases to the journal.
    raftkit::result<u64> free_bytes() {
        const u64 free = db_.free_bytes(reserve_bytes, shrinking_steps_max());
        return free - std::min(free, std::min(bytes(), erased_bytes_max) + margin_bytes);
    }

private:
    using clock = std::chrono::steady_clock;
    static constexpr u64 reserve_bytes = 512 << 10;
    // Entries leave this much to the reserve and to the next snapshot.
    static constexpr u64 margin_bytes = 2 * reserve_bytes;
    // This is twice compaction_job::step_bytes. A larger truncation may have to wait for space.
    static constexpr u64 erased_bytes_max = 32 << 20;

    explicit sqlite_log(sqlite_database db) : db_(std::move(db)) {}

    // A reset erases all entries and replaces the header. SQLite frees a whole table without
    // copying its pages to the journal, but only if the statement has no condition.
    raftkit::error erase_rows(const raftkit::byte_log::transaction& change) {
        const u64 begin = change.erase_begin, end = change.erase_end;
        if (begin == end) return {};
        const auto keeps_entries = db_.value(
            "select exists(select 1 from log where key > 0 and key < ?) or"
            " exists(select 1 from log where key >= ?)",
            begin, end);
        if (!keeps_entries) return keeps_entries.why();
        if (*keeps_entries == "0" && !change.puts.empty() && change.puts.front().key == 0)
            return db_.run("delete from log");
        return db_.execute("delete from log where key >= ? and key < ?", begin, end);
    }

    // Shrinking the file delays the commits, and during a compaction it moves rows that are about
    // to be erased. Both are only worth it if the disk is nearly full.
    u64 shrinking_steps_max() const {
        if (db_.free_on_disk() < (u64{256} << 20)) return ~u64{0};
        return clock::now() < erased_at_ + std::chrono::milliseconds(500) ? 0 : 1;
    }

    // Keeps a row of `reserve_bytes` while the disk has space, and otherwise deletes it. Terms and
    // votes then fit into its pages after another process has filled the disk. Free pages would be
    // no reserve, because a growing log uses them up.
    raftkit::error adjust_reserve() {
        const bool has_space = db_.free_on_disk() >= margin_bytes;
        if (has_space == has_reserve_) return {};
        raftkit::error why = has_space ? store_reserve() : db_.run("delete from reserve");
        if (!why) has_reserve_ = has_space;
        return why && why.code != raftkit::errc::no_space ? why : db_.count_pages();
    }
    // The update copies the row to the journal, which then keeps that space too.
    raftkit::error store_reserve() {
        const raftkit::error why =
            db_.execute("replace into reserve(rowid, bytes) values(1, zeroblob(?))", reserve_bytes);
        has_reserve_ = !why;
        return why ? why : db_.execute("update reserve set bytes = randomblob(?)", reserve_bytes);
    }

    sqlite_database db_;
    clock::time_point erased_at_;
    bool has_reserve_ = false;
};

}  // namespace testing_support
