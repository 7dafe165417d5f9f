#pragma once
// The SQLite connection that sqlite_log.hpp and sqlite_objects.hpp are built on.
//
// The database uses a rollback journal. SQLite's WAL mode would treat a corrupt frame as the end of
// its log, and silently drop the committed transactions after it. The exclusive lock keeps the
// journal open, so no transaction after the first one needs a new descriptor.
//
// A SQLite file reuses its free pages, but the other database on the disk cannot. free_bytes()
// therefore returns them to the file system once they are a notable part of the free space.

#include <sqlite3.h>

#include <algorithm>
#include <cerrno>
#include <filesystem>
#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <system_error>
#include <utility>

#include <raftkit/base/bytes.hpp>
#include <raftkit/base/result.hpp>

namespace testing_support {

/// One thread may use a connection at a time.
class sqlite_database {
public:
    using u64 = raftkit::u64;
    /// The page size of new databases. With 64 KiB, a large file shrinks ten times faster.
    static inline u64 page_bytes = 4096;

    /// Returns the free space of a directory's disk. A test may replace it to simulate a small one.
    static inline u64 (*measure_disk)(const std::string&) = [](const std::string& directory) {
        std::error_code failed;
        const std::filesystem::space_info disk = std::filesystem::space(directory, failed);
        return failed ? u64{0} : u64{disk.available};
    };

    /// Opens or creates the file `name` in an existing directory, and runs `schema`. Errors refer
    /// to `name`, which must be a string literal.
    static raftkit::result<sqlite_database> open(const std::string& directory, const char* name,
                                                 const char* schema) {
        sqlite3* handle = nullptr;
        const int code = sqlite3_open((directory + '/' + name).c_str(), &handle);
        sqlite_database db(handle, directory, name);
        if (code != SQLITE_OK) return db.failure(code);
        // Debian enables secure_delete, which copies every deleted page to the journal. The cache
        // holds no pages of 4 KiB, so that reads meet the faults of the disk. It holds eight pages
        // of 64 KiB, because a replay that reads the path to each row again is too slow.
        const std::string settings =
            "pragma page_size = " + std::to_string(page_bytes) +
            "; pragma cache_size = " + std::to_string(page_bytes / 8192) +
            "; pragma auto_vacuum = incremental; pragma journal_size_limit = 1048576;"
            "pragma locking_mode = exclusive; pragma journal_mode = persist;"
            "pragma synchronous = full; pragma secure_delete = off; pragma temp_store = memory;"
            "pragma cache_spill = off; pragma cell_size_check = on";
        if (const raftkit::error why = db.run(settings.c_str())) return why;
        if (const raftkit::error why = db.run(schema)) return why;
        if (const raftkit::error why = db.run("pragma user_version = 1")) return why;
        return db;
    }

    /// Runs statements that have no parameters.
    raftkit::error run(const char* sql) {
        return failure(sqlite3_exec(handle_.get(), sql, nullptr, nullptr, nullptr));
    }
    /// Runs one statement, and passes the first column of each row to `on_row`. `sql` must be a
    /// string literal, because its address identifies the prepared statement.
    raftkit::error query(const char* sql, auto on_row, const auto&... parameters) {
        const auto found = prepare(sql);
        if (!found) return found.why();
        sqlite3_stmt* const prepared = *found;
        const statement running(prepared, sqlite3_reset);
        int code = SQLITE_OK;
        [[maybe_unused]] int position = 0;
        ((code = code == SQLITE_OK ? bind(prepared, ++position, parameters) : code), ...);
        if (code != SQLITE_OK) return failure(code);
        while ((code = sqlite3_step(prepared)) == SQLITE_ROW) {
            const auto* const bytes = static_cast<const char*>(sqlite3_column_blob(prepared, 0));
            if (sqlite3_errcode(handle_.get()) == SQLITE_NOMEM) return failure(SQLITE_NOMEM);
            on_row(std::string_view(bytes,
                                    static_cast<std::size_t>(sqlite3_column_bytes(prepared, 0))));
        }
        return failure(code);
    }
    /// Runs one statement that returns no rows.
    raftkit::error execute(const char* sql, const auto&... parameters) {
        const auto ignore = [](std::string_view) {};
        return query(sql, ignore, parameters...);
    }
    /// Returns the value of a statement that selects one row, or fails with `not_found`.
    raftkit::result<std::string> value(const char* sql, const auto&... parameters) {
        raftkit::result<std::string> found = raftkit::error{raftkit::errc::not_found, 0, name_};
        const auto keep = [&](std::string_view bytes) { found = std::string(bytes); };
        if (const raftkit::error why = query(sql, keep, parameters...)) return why;
        return found;
    }

    /// Updates the results of used_bytes() and reusable_bytes().
    raftkit::error count_pages() {
        const auto all = value("pragma page_count"), free = value("pragma freelist_count");
        if (!all || !free) return all ? free.why() : all.why();
        pages_ = std::stoull(*all);
        free_pages_ = std::stoull(*free);
        return {};
    }
    u64 used_bytes() const { return (pages_ - free_pages_) * page_bytes; }
    u64 reusable_bytes() const { return free_pages_ * page_bytes; }
    u64 free_on_disk() const { return measure_disk(directory_); }
    /// Returns the space into which the database can grow. It may shrink the file first, but keeps
    /// free pages of `kept_bytes`. A step needs space in the journal, and costs several syncs.
    u64 free_bytes(u64 kept_bytes, u64 steps_max = ~u64{0}) {
        while (!count_pages() && steps_max-- != 0 &&
               reusable_bytes() > kept_bytes + free_on_disk() / 64) {
            const u64 surplus = (reusable_bytes() - kept_bytes + page_bytes - 1) / page_bytes;
            const u64 step_max = std::clamp<u64>(free_on_disk() / 8, 256 << 10, 8 << 20);
            const std::string step = std::to_string(std::min(surplus, step_max / page_bytes));
            if (run(("pragma incremental_vacuum(" + step + ")").c_str())) break;
        }
        return free_on_disk() + reusable_bytes();
    }

private:
    using statement = std::unique_ptr<sqlite3_stmt, int (*)(sqlite3_stmt*)>;

    sqlite_database(sqlite3* handle, std::string directory, const char* name)
        : handle_(handle, sqlite3_close_v2), directory_(std::move(directory)), name_(name) {}

    raftkit::result<sqlite3_stmt*> prepare(const char* sql) {
        if (const auto known = statements_.find(sql); known != statements_.end())
            return known->second.get();
        sqlite3_stmt* made = nullptr;
        const int code = sqlite3_prepare_v2(handle_.get(), sql, -1, &made, nullptr);
        if (code != SQLITE_OK) return failure(code);
        statements_.emplace(sql, statement(made, sqlite3_finalize));
        return made;
    }

    // Keys and offsets above 2^63 become negative. Log indexes never get that far.
    static int bind(sqlite3_stmt* statement, int position, raftkit::u64 number) {
        return sqlite3_bind_int64(statement, position, static_cast<sqlite3_int64>(number));
    }
    static int bind(sqlite3_stmt* statement, int position, const std::string& text) {
        return sqlite3_bind_text(statement, position, text.c_str(), -1, SQLITE_STATIC);
    }
    static int bind(sqlite3_stmt* statement, int position, raftkit::byte_span bytes) {
        if (bytes.empty()) return sqlite3_bind_zeroblob(statement, position, 0);
        return sqlite3_bind_blob64(statement, position, bytes.data(), bytes.size(), SQLITE_STATIC);
    }

    raftkit::error failure(int code) const {
        using raftkit::errc;
        switch (code) {
            case SQLITE_OK:
            case SQLITE_DONE: return {};
            case SQLITE_FULL: return {errc::no_space, ENOSPC, name_};
            case SQLITE_BUSY: return {errc::busy, 0, name_};
            case SQLITE_TOOBIG: return {errc::too_large, 0, name_};
            case SQLITE_CORRUPT:
            case SQLITE_NOTADB:
                // SQLite also reports a read that has failed with EIO as corruption.
                if (last_errno() == EIO) return {errc::io, EIO, name_};
                return {errc::corrupt, 0, name_};
            case SQLITE_IOERR:
            case SQLITE_CANTOPEN: {
                // SQLite does not record the errno of a failed commit.
                const int number = sqlite3_system_errno(handle_.get());
                // Only a write reports SQLITE_FULL, but a rollback also resizes the file. After a
                // failed write or sync, ENOSPC may be left over from an earlier error.
                const int step = sqlite3_extended_errcode(handle_.get());
                if (number == ENOSPC && step != SQLITE_IOERR_WRITE && step != SQLITE_IOERR_FSYNC)
                    return {errc::no_space, ENOSPC, name_};
                return {errc::io, number != 0 && number != ENOSPC ? number : EIO, name_};
            }
            default: return {errc::io, 0, name_};
        }
    }
    int last_errno() const {
        int number = 0;
        sqlite3_file_control(handle_.get(), "main", SQLITE_FCNTL_LAST_ERRNO, &number);
        return number;
    }

    std::unique_ptr<sqlite3, int (*)(sqlite3*)> handle_;
    std::map<const char*, statement> statements_;
    std::string directory_;
    const char* name_;
    u64 pages_ = 0, free_pages_ = 0;
};

}  // namespace testing_support
