#include "held_log.hpp"

#include <utility>

namespace sqlited {

namespace {

constexpr int pages_max = 1000;  // of log that the writer takes at a time: SQLite's own number

int committed(void* readers, sqlite3* on, const char* name, int pages) {
    if (pages >= pages_max && static_cast<long_readers*>(readers)->count == 0)
        sqlite3_wal_checkpoint_v2(on, name, SQLITE_CHECKPOINT_PASSIVE, nullptr, nullptr);
    return SQLITE_OK;  // what was not taken is taken behind a later entry
}

// Checkpoints on a connection other than the writer's. Returns how many frames of the WAL are now
// in the database file, or 0 on failure.
//
// SQLite 3.7.0 to 3.51.2 can lose committed pages if a commit resets the WAL just as a checkpoint
// starts on another connection (the "WAL-reset bug" in sqlite.org/wal.html). A read transaction on
// `guard` rules that out. If it reads from the WAL, its lock prevents the reset. If the WAL was
// already fully checkpointed, its lock prevents this checkpoint from writing to the database file.
int checkpoint_beside_writer(const connection& on, const connection& guard) {
    int copied = 0;
    if (guard.run("BEGIN; PRAGMA schema_version") &&
        sqlite3_wal_checkpoint_v2(on.get(), "main", SQLITE_CHECKPOINT_PASSIVE, nullptr, &copied) !=
            SQLITE_OK) {
        copied = 0;
    }
    return guard.run("ROLLBACK") ? copied : 0;
}

}  // namespace

void mind_long_readers(const connection& writer, long_readers& readers) noexcept {
    sqlite3_wal_hook(writer.get(), committed, &readers);
}

held_log::held_log(std::string path, std::shared_ptr<long_readers> readers) noexcept
    : path_(std::move(path)), readers_(std::move(readers)) {
    ++readers_->count;
}

// Others write meanwhile, so it is taken in turns, until one finds little to take. The last of
// several readers does it: the others would not get on.
void held_log::end() noexcept {
    const std::shared_ptr<long_readers> readers = std::exchange(readers_, nullptr);
    if (readers == nullptr) return;
    if (readers->count == 1 && !readers->replaced) {
        const auto on = connection::open(path_, SQLITE_OPEN_READWRITE);
        const auto guard = connection::open(path_, SQLITE_OPEN_READONLY);
        // That there is a log, a connection knows when it has read something.
        bool much = on && guard && on->number("PRAGMA schema_version");
        for (int turn = 0, before = 0; turn < 8 && much; ++turn) {
            const int taken = checkpoint_beside_writer(*on, *guard);
            much = taken - std::exchange(before, taken) >= pages_max;
        }
    }
    --readers->count;
}

}  // namespace sqlited
