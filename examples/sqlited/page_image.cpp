#include "page_image.hpp"

#include <algorithm>
#include <cstring>

namespace sqlited {

using raftkit::image_step;
using raftkit::result;

// What was written to the file and is not taken yet. Belongs to the file.
struct arrived_pages {
    std::vector<std::byte> ready;
    std::array<std::byte, page_bytes> first{};
    sqlite3_int64 end = 0;  // of the file, as SQLite believes
};

namespace {

constexpr const char* sink_name = "sqlited-pages";

struct sink_file : sqlite3_file {
    arrived_pages* arrived;
};

arrived_pages& pages_of(sqlite3_file* file) { return *static_cast<sink_file*>(file)->arrived; }

// The one page that SQLite never writes: its locks are on a byte there, at 1 GiB. Zero asks.
sqlite3_int64 lock_page() {
    return static_cast<u32>(sqlite3_test_control(SQLITE_TESTCTRL_PENDING_BYTE, 0)) / page_bytes *
           page_bytes;
}

// SQLite writes its cache out in the order of the pages, but for the first one, which it holds
// until the end. Any other order would be an error here, not a wrong image.
int write_page(sqlite3_file* file, const void* from, int bytes, sqlite3_int64 at) {
    arrived_pages& into = pages_of(file);
    const auto* page = static_cast<const std::byte*>(from);
    if (bytes != page_bytes || at % page_bytes != 0) return SQLITE_IOERR_WRITE;
    if (at == 0) {
        std::copy_n(page, page_bytes, into.first.begin());
        into.end = std::max<sqlite3_int64>(into.end, page_bytes);
        return SQLITE_OK;
    }
    sqlite3_int64 due = std::max<sqlite3_int64>(into.end, page_bytes);
    if (due == lock_page() && at == due + page_bytes) {
        into.ready.resize(into.ready.size() + page_bytes);
        due = at;
    }
    if (at != due) return SQLITE_IOERR_WRITE;
    into.ready.insert(into.ready.end(), page, page + page_bytes);
    into.end = at + page_bytes;
    return SQLITE_OK;
}

int read_nothing(sqlite3_file*, void* into, int bytes, sqlite3_int64) {
    std::memset(into, 0, static_cast<std::size_t>(bytes));
    return SQLITE_IOERR_SHORT_READ;
}

const sqlite3_io_methods sink_methods = {
    .iVersion = 1,
    .xClose =
        [](sqlite3_file* file) {
            delete static_cast<sink_file*>(file)->arrived;
            return SQLITE_OK;
        },
    .xRead = read_nothing,
    .xWrite = write_page,
    .xTruncate = [](sqlite3_file*, sqlite3_int64) { return SQLITE_OK; },
    .xSync = [](sqlite3_file*, int) { return SQLITE_OK; },
    .xFileSize =
        [](sqlite3_file* file, sqlite3_int64* bytes) {
            *bytes = pages_of(file).end;
            return SQLITE_OK;
        },
    .xLock = [](sqlite3_file*, int) { return SQLITE_OK; },
    .xUnlock = [](sqlite3_file*, int) { return SQLITE_OK; },
    .xCheckReservedLock =
        [](sqlite3_file*, int* held) {
            *held = 0;
            return SQLITE_OK;
        },
    .xFileControl = [](sqlite3_file*, int, void*) { return SQLITE_NOTFOUND; },
    .xSectorSize = [](sqlite3_file*) { return static_cast<int>(page_bytes); },
    .xDeviceCharacteristics = [](sqlite3_file*) { return 0; },
    .xShmMap = nullptr,
    .xShmLock = nullptr,
    .xShmBarrier = nullptr,
    .xShmUnmap = nullptr,
    .xFetch = nullptr,
    .xUnfetch = nullptr,
};

int open_sink(sqlite3_vfs*, const char*, sqlite3_file* file, int flags, int* opened) {
    if ((flags & SQLITE_OPEN_MAIN_DB) == 0) return SQLITE_CANTOPEN;  // a journal: there is none
    static_cast<sink_file*>(file)->arrived = new arrived_pages;
    file->pMethods = &sink_methods;
    if (opened != nullptr) *opened = flags;
    return SQLITE_OK;
}

bool register_sink() {
    static sqlite3_vfs vfs = *sqlite3_vfs_find(nullptr);  // names, time: as everywhere
    vfs.zName = sink_name;
    vfs.szOsFile = sizeof(sink_file);
    vfs.xOpen = open_sink;
    return sqlite3_vfs_register(&vfs, 0) == SQLITE_OK;
}

}  // namespace

result<page_image> page_image::of(connection from, held_log log, raftkit::log_id at,
                                  source_check check) {
    static const bool registered = register_sink();
    if (!registered) return error_of(SQLITE_ERROR);
    auto into = connection::open("pages", SQLITE_OPEN_READWRITE | SQLITE_OPEN_CREATE, sink_name);
    if (!into) return into.why();
    // A small cache: what it can't hold is written at once.
    const result<void> ready = into->run("PRAGMA page_size = " + std::to_string(page_bytes) +
                                         ";PRAGMA journal_mode = OFF;PRAGMA cache_size = 16");
    if (!ready) return ready.why();
    page_image made;
    made.at_ = at;
    made.check_ = std::move(check);
    made.log_ = std::move(log);
    made.from_ = std::move(from);
    made.into_ = std::move(*into);
    made.copy_.reset(sqlite3_backup_init(made.into_.get(), "main", made.from_.get(), "main"));
    if (made.copy_ == nullptr) return made.into_.last_error();
    sqlite3_file* file = nullptr;
    sqlite3_file_control(made.into_.get(), "main", SQLITE_FCNTL_FILE_POINTER, &file);
    made.arrived_ = static_cast<sink_file*>(file)->arrived;
    return made;
}

// At most `pages_a_step` pages are read, and not many more written. The last step also checks the
// whole source.
result<void> page_image::copy_more() {
    const int step = sqlite3_backup_step(copy_.get(), pages_a_step);
    if (step == SQLITE_OK) return {};
    if (step != SQLITE_DONE) return error_of(step);
    if (auto intact = check_(from_); !intact) return intact;
    copied_ = true;
    copy_.reset();
    from_.close();
    log_.end();
    // The copy is complete in itself: whoever gets it as a file needs no log beside it.
    arrived_->first[18] = arrived_->first[19] = std::byte{1};
    return {};
}

result<image_step> page_image::next(std::span<std::byte> chunk) {
    while (!copied_ && taken_ == arrived_->ready.size()) {
        arrived_->ready.clear();
        taken_ = 0;
        if (const result<void> more = copy_more(); !more) return more.why();
    }
    const std::span<const std::byte> page = first_ ? arrived_->first : std::span(arrived_->ready);
    if (!first_ && taken_ == page.size()) {
        first_ = true;
        taken_ = 0;
        return image_step{0, true, false};
    }
    const std::size_t size = std::min(chunk.size(), page.size() - taken_);
    std::copy_n(page.begin() + static_cast<std::ptrdiff_t>(taken_), size, chunk.begin());
    taken_ += size;
    const bool end = first_ && taken_ == page.size();
    return image_step{static_cast<u32>(size), end, end};
}

raftkit::section_meta page_image::section() const {
    raftkit::section_meta made;
    made.name = first_ ? "first" : "pages";
    return made;
}

}  // namespace sqlited
