#include "connection.hpp"

namespace sqlited {

using raftkit::errc;
using raftkit::error;
using raftkit::result;

// What is left is said of a database that is not what it should be.
error error_of(int why, int os) noexcept {
    errc code = errc::corrupt;
    switch (why & 0xff) {
        case SQLITE_FULL: code = errc::no_space; break;
        case SQLITE_BUSY:
        case SQLITE_LOCKED: code = errc::busy; break;
        case SQLITE_IOERR:
        case SQLITE_NOMEM:
        case SQLITE_CANTOPEN:
        case SQLITE_PERM:
        case SQLITE_PROTOCOL: code = errc::io; break;
        default: break;
    }
    if (why == SQLITE_IOERR_SHMSIZE) code = errc::no_space;  // The WAL's index could not grow.
    return {code, os, sqlite3_errstr(why)};
}

result<connection> connection::open(const std::string& path, int flags, const char* vfs) {
    connection made;
    sqlite3* handle = nullptr;
    const int why = sqlite3_open_v2(path.c_str(), &handle, flags | SQLITE_OPEN_NOMUTEX, vfs);
    made.handle_.reset(handle);
    if (why != SQLITE_OK) return handle != nullptr ? made.last_error() : error_of(why);
    sqlite3_extended_result_codes(handle, 1);
    return made;
}

error connection::last_error() const noexcept {
    return error_of(sqlite3_extended_errcode(get()), sqlite3_system_errno(get()));
}

result<void> connection::run(const std::string& sql) const {
    if (sqlite3_exec(get(), sql.c_str(), nullptr, nullptr, nullptr) != SQLITE_OK)
        return last_error();
    return {};
}

result<sqlite3_int64> connection::number(const std::string& sql) const {
    const result<statement> asked = prepare(sql);
    if (!asked) return asked.why();
    const int step = sqlite3_step(asked->get());
    if (step == SQLITE_ROW) return sqlite3_column_int64(asked->get(), 0);
    return step == SQLITE_DONE ? error{errc::not_found, 0, "sqlite: no row"} : last_error();
}

result<bool> connection::has_table(const char* name) const {
    const auto found =
        number("SELECT count(*) FROM sqlite_schema WHERE name = '" + std::string(name) + "'");
    if (!found) return found.why();
    return *found != 0;
}

result<statement> connection::prepare(const std::string& sql) const {
    sqlite3_stmt* made = nullptr;
    const int size = static_cast<int>(sql.size());
    if (sqlite3_prepare_v2(get(), sql.data(), size, &made, nullptr) != SQLITE_OK)
        return last_error();
    return statement(made);
}

}  // namespace sqlited
