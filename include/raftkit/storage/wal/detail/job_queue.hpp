#pragma once
// Owns the log engine's mutex and all that it guards: the jobs that the event loop queues for
// the committing thread, and the results that come back. Every function is thread-safe, and none
// holds the mutex during I/O, so the event loop never waits for the disk.
//
// Invariant: jobs are taken once each, and writes in order of arrival. Their bytes count as
// unwritten until the commit has finished. After a failure is published, no further ticket is
// acknowledged, because an fsync that follows a failed one proves nothing.

#include <atomic>
#include <mutex>
#include <utility>

#include <raftkit/port/events.hpp>
#include <raftkit/storage/wal/jobs.hpp>

RAFTKIT_NAMESPACE_BEGIN
namespace detail {

class job_queue {
public:
    job_queue() { queued_.reserve(); }

    // ---- requests

    /// Sets the number of queued batches above which a new one is merged into the last.
    void set_batches_max(u32 count) noexcept {
        const std::lock_guard lock(mutex_);
        batches_max_ = count;
    }
    void add(const persist_batch& batch) noexcept {
        const std::lock_guard lock(mutex_);
        const u64 before = queued_.entry_bytes;
        queued_.add(batch, batches_max_);
        unwritten_bytes_.fetch_add(queued_.entry_bytes - before, std::memory_order_relaxed);
    }
    void add(const load_request& request) noexcept {
        const std::lock_guard lock(mutex_);
        queued_.add(request);
    }
    void add_compaction(const log_base& upto, u32 shedding) noexcept {
        const std::lock_guard lock(mutex_);
        queued_.add_compaction(upto, shedding);
    }

    bool has_jobs() const noexcept {
        const std::lock_guard lock(mutex_);
        return !queued_.jobs.empty();
    }
    /// Returns `visit(jobs)` for the queued jobs. `visit` runs under the mutex and must not block.
    template <class Visit>
    bool inspect(Visit visit) const noexcept {
        const std::lock_guard lock(mutex_);
        return visit(queued_);
    }
    /// Calls job_list::take_loads() on the queued jobs.
    void take_loads(index_t& intact_upto, auto& taken) noexcept {
        const std::lock_guard lock(mutex_);
        queued_.take_loads(0, intact_upto, taken);
    }
    /// Moves all queued jobs into `taken`, whose capacity the queue reuses.
    void take(wal_disk::job_list& taken) noexcept {
        RAFTKIT_ASSERT(taken.jobs.empty());
        const std::lock_guard lock(mutex_);
        std::swap(queued_, taken);
    }
    /// Clears the jobs of a finished commit. A thread that sees their bytes leave unwritten_bytes()
    /// also sees the caller's earlier writes, such as the remaining free space.
    void finish(wal_disk::job_list& taken) noexcept {
        const u64 before = unwritten_bytes_.fetch_sub(taken.entry_bytes, std::memory_order_release);
        RAFTKIT_ASSERT(before >= taken.entry_bytes);
        taken.clear();
    }
    u64 unwritten_bytes() const noexcept {
        return unwritten_bytes_.load(std::memory_order_acquire);
    }

    // ---- results

    void publish(const persisted& outcome) noexcept {
        const std::lock_guard lock(mutex_);
        if (published_.status) {
            RAFTKIT_ASSERT(outcome.status);
            RAFTKIT_ASSERT(outcome.upto == published_.upto);
        }
        published_ = outcome;
    }
    persisted published() const noexcept {
        const std::lock_guard lock(mutex_);
        return published_;
    }

    /// Passes the failure of a background task to the committing thread.
    void set_background_failure(const error& why) noexcept {
        const std::lock_guard lock(mutex_);
        background_failure_ = why;
        background_failed_ = true;
    }
    bool has_background_failure() const noexcept { return background_failed_.load(); }
    error background_failure() const noexcept {
        RAFTKIT_ASSERT(has_background_failure());
        const std::lock_guard lock(mutex_);
        return background_failure_;
    }

private:
    mutable std::mutex mutex_;  // Guards all members that are not atomic.
    wal_disk::job_list queued_;
    u32 batches_max_ = ~0U;
    std::atomic<bool> background_failed_{false};
    persisted published_;
    error background_failure_;
    std::atomic<u64> unwritten_bytes_{0};
};

}  // namespace detail
RAFTKIT_NAMESPACE_END
