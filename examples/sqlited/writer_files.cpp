#include "writer_files.hpp"

#include <cerrno>
#include <filesystem>

#include <raftkit/io/files.hpp>

namespace sqlited {

namespace {

constexpr sqlite3_int64 julian_ms_of_1970 = 210'866'760'000'000;

thread_local std::optional<raftkit::i64> entry_ms;
thread_local bool disk_full = false;
thread_local int* entry_failure = nullptr;
thread_local bool (*reads_ended)() = nullptr;

int entry_time(sqlite3_vfs*, sqlite3_int64* julian_ms) {
    if (!entry_ms) {
        sqlite3_vfs* system = sqlite3_vfs_find(nullptr);
        return system->xCurrentTimeInt64(system, julian_ms);
    }
    *julian_ms = *entry_ms + julian_ms_of_1970;
    return SQLITE_OK;
}

int entry_time_in_days(sqlite3_vfs* vfs, double* days) {
    sqlite3_int64 julian_ms = 0;
    const int why = entry_time(vfs, &julian_ms);
    *days = static_cast<double>(julian_ms) / 86'400'000.0;
    return why;
}

// The system's files all read and write in the same way, but databases have locks, and others have
// none.
decltype(sqlite3_io_methods::xRead) system_read = nullptr;
decltype(sqlite3_io_methods::xWrite) system_write = nullptr;

int record_failure(int why) {
    const int kind = why & 0xff;
    const bool is_failure = kind == SQLITE_FULL || kind == SQLITE_CANTOPEN ||
                            (kind == SQLITE_IOERR && why != SQLITE_IOERR_SHORT_READ);
    if (is_failure && entry_failure != nullptr && *entry_failure == SQLITE_OK) *entry_failure = why;
    return why;
}

// Makes `Method` pass its result to record_failure(). All files that have the method share one.
template <auto Method>
void record_failures_of(sqlite3_io_methods& methods) {
    if (methods.*Method == nullptr) return;
    static const auto original = methods.*Method;
    methods.*Method = [](auto... arguments) { return record_failure(original(arguments...)); };
}

int read_until_end(sqlite3_file* file, void* into, int bytes, sqlite3_int64 at) {
    if (reads_ended != nullptr && reads_ended()) return SQLITE_IOERR_READ;
    return record_failure(system_read(file, into, bytes, at));
}

int write_and_remember(sqlite3_file* file, const void* from, int bytes, sqlite3_int64 at) {
    const bool has_failed = entry_failure != nullptr && *entry_failure != SQLITE_OK;
    int why = has_failed ? *entry_failure : system_write(file, from, bytes, at);
    if (!has_failed && why == SQLITE_IOERR_WRITE && errno == EDQUOT) why = SQLITE_FULL;
    if (why == SQLITE_FULL) disk_full = true;
    return record_failure(why);
}

sqlite3_io_methods remembering(const sqlite3_io_methods& of) {
    sqlite3_io_methods made = of;
    made.xRead = read_until_end;
    made.xWrite = write_and_remember;
    record_failures_of<&sqlite3_io_methods::xTruncate>(made);
    record_failures_of<&sqlite3_io_methods::xSync>(made);
    record_failures_of<&sqlite3_io_methods::xFileSize>(made);
    record_failures_of<&sqlite3_io_methods::xShmMap>(made);
    return made;
}

// SQLite maps the index of its WAL from a file. On a copy-on-write file system, a store to that
// mapping raises SIGBUS if the disk is full. With unix-excl, the index is on the heap for all
// connections of this process, and other processes are locked out.
sqlite3_vfs* vfs_for(const char* name, int flags) {
    const bool needs_heap =
        name != nullptr && (flags & SQLITE_OPEN_MAIN_DB) != 0 &&
        raftkit::posix_files().copies_on_write(std::filesystem::path(name).parent_path());
    return sqlite3_vfs_find(needs_heap ? "unix-excl" : nullptr);
}

int open_file(sqlite3_vfs*, const char* name, sqlite3_file* file, int flags, int* opened) {
    int granted = 0;
    sqlite3_vfs* const system = vfs_for(name, flags);
    const int why = system->xOpen(system, name, file, flags, &granted);
    if (why != SQLITE_OK || file->pMethods == nullptr) return record_failure(why);
    // SQLite retries a failed open as read-only, which would later look like a fault of the file.
    if ((flags & SQLITE_OPEN_READWRITE) != 0 && (granted & SQLITE_OPEN_READONLY) != 0) {
        file->pMethods->xClose(file);
        file->pMethods = nullptr;
        return record_failure(SQLITE_CANTOPEN);
    }
    if (opened != nullptr) *opened = granted;
    [[maybe_unused]] static const auto reads = system_read = file->pMethods->xRead;
    [[maybe_unused]] static const auto writes = system_write = file->pMethods->xWrite;
    if ((flags & SQLITE_OPEN_MAIN_DB) != 0) {
        static const sqlite3_io_methods of_database = remembering(*file->pMethods);
        file->pMethods = &of_database;
    } else {
        static const sqlite3_io_methods of_others = remembering(*file->pMethods);
        file->pMethods = &of_others;
    }
    return why;
}

int register_files(sqlite3_vfs& vfs, const char* name) {
    vfs.zName = name;
    vfs.xOpen = open_file;
    vfs.xCurrentTime = entry_time_in_days;
    vfs.xCurrentTimeInt64 = entry_time;
    return sqlite3_vfs_register(&vfs, 0);
}

}  // namespace

const char* writer_files() {
    constexpr const char* name = "sqlited-writer";
    static sqlite3_vfs vfs = *sqlite3_vfs_find(nullptr);
    static const int registered = register_files(vfs, name);
    return registered == SQLITE_OK ? name : nullptr;
}

void set_entry_time(std::optional<raftkit::i64> unix_ms) { entry_ms = unix_ms; }
void set_end_of_reads(bool (*ended)()) { reads_ended = ended; }
void forget_full_disk() { disk_full = false; }
bool disk_was_full() { return disk_full; }

io_failure_latch::io_failure_latch() noexcept { entry_failure = &code_; }
io_failure_latch::~io_failure_latch() { entry_failure = nullptr; }

}  // namespace sqlited
