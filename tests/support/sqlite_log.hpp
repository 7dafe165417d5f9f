#pragma once
// A store of bytes for byte_log::threaded, in the SQLite database log.sqlite.

#include <filesystem>
#include <string>
#include <system_error>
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
            "pragma page_size = 4096; create table if not exists reserve(bytes blob);"
            "create table if not exists log(key integer primary key, bytes blob)");
        if (!db) return db.why();
        sqlite_log log(std::move(*db), directory);
        if (const raftkit::error why = log.refill_reserve()) return why;
        return log;
    }

    raftkit::result<std::string> get(u64 key) {
        return db_.value("select bytes from log where key = ?", key);
    }
    raftkit::result<void> commit(const raftkit::byte_log::transaction& change) {
        if (const raftkit::error why = refill_reserve()) return why;
        raftkit::error why = db_.run("begin");
        if (!why) {
            why = db_.execute("delete from log where key >= ? and key < ?", change.erase_begin,
                              change.erase_end);
        }
        for (const auto& [key, bytes] : change.puts) {
            if (!why)
                why = db_.execute("replace into log values(?, ?)", key, raftkit::as_bytes(bytes));
        }
        if (!why) why = db_.run("commit");
        if (why) (void)db_.run("rollback");  // This fails if SQLite has rolled back already.
        return why ? why : count_pages();
    }
    u64 bytes() const { return (pages_ - free_pages_) * page_bytes; }
    /// A row can take twice its size, and a compaction can copy the whole log to the journal.
    bool ready_for(u64 count) const {
        const u64 free = free_on_disk() + free_pages_ * page_bytes, kept = bytes() + margin_bytes;
        return free >= kept && count <= (free - kept) / 2;
    }

private:
    static constexpr u64 page_bytes = 4096, reserve_bytes = 512 << 10;
    // Entries leave this much to the reserve and to the next snapshot.
    static constexpr u64 margin_bytes = 2 * reserve_bytes;

    sqlite_log(sqlite_database db, std::string directory)
        : db_(std::move(db)), directory_(std::move(directory)) {}

    u64 free_on_disk() const {
        std::error_code failed;
        const std::filesystem::space_info disk = std::filesystem::space(directory_, failed);
        return failed ? 0 : disk.available;
    }
    raftkit::error count_pages() {
        const auto all = db_.value("pragma page_count"), free = db_.value("pragma freelist_count");
        if (!all || !free) return all ? free.why() : all.why();
        pages_ = std::stoull(*all);
        free_pages_ = std::stoull(*free);
        return {};
    }
    // Keeps free pages in the database and in its journal, neither of which shrinks. Terms and
    // votes then still fit after another process has filled the disk.
    raftkit::error refill_reserve() {
        raftkit::error why = count_pages();
        if (why || free_pages_ * page_bytes >= reserve_bytes / 2 || free_on_disk() < margin_bytes)
            return why;
        why =
            db_.execute("replace into reserve(rowid, bytes) values(1, zeroblob(?))", reserve_bytes);
        if (!why) why = db_.execute("update reserve set bytes = randomblob(?)", reserve_bytes);
        if (!why) why = db_.run("delete from reserve");
        return why && why.code != raftkit::errc::no_space ? why : count_pages();
    }

    sqlite_database db_;
    std::string directory_;
    u64 pages_ = 0, free_pages_ = 0;
};

}  // namespace testing_support
