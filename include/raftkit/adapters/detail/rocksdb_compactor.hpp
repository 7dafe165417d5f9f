#pragma once
// Compacts the whole database on its own thread when the disk is nearly full. RocksDB schedules
// compactions by the sizes of its levels, so a few tombstones would never free the data they cover.

#include <rocksdb/db.h>

#include <atomic>
#include <optional>
#include <utility>

#include <raftkit/adapters/detail/rocksdb_database.hpp>
#include <raftkit/io/clock.hpp>
#include <raftkit/io/detail/create_thread.hpp>

RAFTKIT_NAMESPACE_BEGIN
namespace detail {

/// Use it only on the writing thread, and destroy it before the database is closed.
class rocksdb_compactor {
public:
    /// `pauses_others` is true if the database was opened with RocksDB's own compactions paused.
    rocksdb_compactor(const rocksdb_database& database, bool pauses_others) noexcept
        : database_(database),
          pauses_others_(pauses_others),
          deleted_at_(database.position().index) {}
    ~rocksdb_compactor() {
        if (is_running_) database_.engine().DisableManualCompaction();
        if (thread_) join_thread(*thread_);
    }

    bool is_running() const noexcept { return is_running_; }
    bool pauses_others() const noexcept { return pauses_others_; }
    /// Records that the batch which ends at the log index `at` deletes a key.
    void on_delete(index_t at) noexcept { deleted_at_ = at; }
    /// Returns true if keys may have been deleted since the last successful compaction began.
    bool has_deletes() const noexcept { return deleted_at_.value > reclaimed_upto_; }
    /// Pauses or resumes the compactions that RocksDB schedules itself.
    void pause_others(bool pauses) {
        if (std::exchange(pauses_others_, pauses) == pauses) return;
        // The option takes effect even if RocksDB cannot store it.
        (void)database_.engine().SetOptions(
            {{"disable_auto_compactions", pauses ? "true" : "false"}});
    }
    /// Returns true if a compaction is running, or has completed since the previous call. Another
    /// one may not fit until the node has released that compaction's input from its snapshots.
    bool take_recent_compaction() {
        // In this order, a compaction that ends between the two reads is still noticed.
        const bool is_compacting = database_.is_compacting();
        const u64 completed = database_.compactions();
        return std::exchange(seen_compactions_, completed) != completed || is_compacting;
    }
    /// Returns true if there are new writes, or if `free_bytes` have grown since a failure. A
    /// compaction that does not fit fills the disk before it fails, so it is not simply repeated.
    bool is_due(u64 free_bytes) const noexcept {
        return !is_running_ && (compacted_ < database_.position().index ||
                                (has_failed_ && free_bytes > free_at_start_ + (1U << 20)));
    }
    /// Returns true if the caller must call start() now. The groups of a host share their free
    /// space, so a process runs one such compaction at a time. The pause after it lets the node
    /// save a snapshot, which releases the replaced tables.
    static bool take_turn() noexcept {
        i64 next = next_turn_ns();
        return monotonic_now().ns >= next && next_turn_ns().compare_exchange_strong(next, never.ns);
    }
    /// Requires: is_due() and take_turn(), and a flush of all writes has been started.
    void start(u64 free_bytes) noexcept {
        if (thread_) join_thread(*thread_);
        compacted_ = database_.position().index;
        free_at_start_ = free_bytes;
        is_running_ = true;
        if (create_thread(thread_.emplace(), nullptr, &run, this) == 0) return;
        thread_.reset();
        compacted_ = {};
        finish();
    }

private:
    static std::atomic<i64>& next_turn_ns() noexcept {
        static std::atomic<i64> of_process{0};
        return of_process;
    }
    void finish() noexcept {
        next_turn_ns() = (monotonic_now() + milliseconds(500)).ns;
        is_running_ = false;
    }
    static void* run(void* argument) {
        auto& self = *static_cast<rocksdb_compactor*>(argument);
        rocksdb::CompactRangeOptions options;
        options.allow_write_stall = true;  // Otherwise the call waits for other compactions.
        options.exclusive_manual_compaction = false;
        self.has_failed_ = self.database_.wait_for_flush(self.compacted_) ||
                           !self.database_.engine().CompactRange(options, nullptr, nullptr).ok();
        if (!self.has_failed_) self.reclaimed_upto_ = self.compacted_.value;
        self.finish();
        return nullptr;
    }

    const rocksdb_database& database_;
    bool pauses_others_;
    index_t deleted_at_;  // Any entry before the database was opened may have deleted keys.
    std::atomic<u64> reclaimed_upto_{0};
    u64 seen_compactions_ = 0;
    std::optional<pthread_t> thread_;
    std::atomic<bool> is_running_{false};  // While it is true, the thread owns the members below.
    index_t compacted_;
    u64 free_at_start_ = 0;
    bool has_failed_ = false;
};

}  // namespace detail
RAFTKIT_NAMESPACE_END
