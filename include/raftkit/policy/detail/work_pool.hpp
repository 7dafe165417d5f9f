#pragma once
// The threads behind hosting::shared_executor. Each Raft group has its own queue, whose jobs run in
// order and one at a time. The queues take turns, and normally `concurrent_jobs` run at once. A job
// that takes longer than `slow_after` stops counting against that limit, so blocked jobs do not
// hold up the other queues.
//
// Invariant: while a queue waits for its turn, a thread is idle, unless no more threads can be
// started. The pool therefore never has more threads than it has had queues at one time.

#include <atomic>
#include <chrono>
#include <condition_variable>
#include <map>
#include <mutex>

#include <raftkit/base/detail/errors/io.hpp>
#include <raftkit/base/detail/lean_vector.hpp>
#include <raftkit/base/detail/owned.hpp>
#include <raftkit/base/ring.hpp>
#include <raftkit/io/clock.hpp>
#include <raftkit/io/thread.hpp>
#include <raftkit/port/operation.hpp>

RAFTKIT_NAMESPACE_BEGIN
namespace detail {

// The defaults are the limits of snapshot work.
struct pool_sizing {
    std::size_t concurrent_jobs = 2;
    duration slow_after = milliseconds(500);
    std::size_t threads_max = ~std::size_t{0};
};

// All member functions are thread-safe.
class work_pool {
public:
    struct running_job {
        u64 queue = 0;
        instant began = never;
    };
    // Gives up one reference to a pool. The last reference deletes it.
    struct release {
        void operator()(work_pool* pool) const noexcept {
            if (--pool->references == 0) delete pool;
        }
    };

    explicit work_pool(const pool_sizing& limits = {}) : limits_(limits) {}
    work_pool(work_pool&&) = delete;
    ~work_pool() {
        wait_until_idle();
        std::unique_lock hold(mutex_);
        is_ending_ = true;
        hold.unlock();
        has_work_.notify_all();
        for (const owned<thread>& each : threads_) each->join();
    }

    // Appends `job` to the queue `id`. If `pending` is not null, it counts the job until the job
    // has run. The job fails with `busy` if the pool has no thread and cannot start one.
    void run(u64 id, operation& job, u64* pending = nullptr) noexcept {
        std::unique_lock hold(mutex_);
        if (!queues_.contains(id)) {
            wake_or_start_thread();
            if (threads_.empty()) {
                hold.unlock();
                return job.finish(job, error{errc::busy, 0, io_errors.executor_start}, {});
            }
            waiting_.push_back(id);
        }
        queues_[id].push_back({&job, pending});
        if (pending != nullptr) ++*pending;
    }
    // Waits for the jobs that `pending` counts.
    void wait_for(const u64& pending) noexcept {
        std::unique_lock hold(mutex_);
        job_finished_.wait(hold, [&] { return pending == 0; });
    }
    void wait_until_idle() noexcept {
        std::unique_lock hold(mutex_);
        job_finished_.wait(hold, [&] { return queues_.empty(); });
    }
    // Returns the job that has been running longest. Its `began` is `never` if none is running.
    running_job oldest_job() const noexcept {
        const std::lock_guard hold(mutex_);
        return running_.empty() ? running_job{} : running_.front();
    }

    std::atomic<u32> references{1};

private:
    struct queued_job {
        operation* job;
        u64* pending;
    };

    void wake_or_start_thread() noexcept {
        if (threads_.size() > running_.size()) return has_work_.notify_one();
        if (threads_.size() >= limits_.threads_max) return;
        const auto body = [](void* self) noexcept { static_cast<work_pool*>(self)->work(); };
        if (!threads_.push_back(make_owned<thread>())->start(body, this)) threads_.pop_back();
    }

    duration time_until_next_turn() const noexcept {
        if (running_.size() < limits_.concurrent_jobs) return {};
        return running_[running_.size() - limits_.concurrent_jobs].began + limits_.slow_after -
               monotonic_now();
    }

    void work() noexcept {
        std::unique_lock hold(mutex_);
        while (!is_ending_) {
            if (waiting_.empty()) {
                has_work_.wait(hold);
            } else if (const duration delay = time_until_next_turn(); delay.ns > 0) {
                has_work_.wait_for(hold, std::chrono::nanoseconds(delay.ns));
            } else {
                run_next(hold);
            }
        }
    }

    void run_next(std::unique_lock<std::mutex>& hold) noexcept {
        const u64 id = waiting_.front();
        waiting_.pop_front();
        running_.push_back({id, monotonic_now()});
        if (!waiting_.empty()) wake_or_start_thread();
        ring<queued_job>& queue = queues_[id];
        const queued_job next = queue.front();
        queue.pop_front();

        hold.unlock();
        next.job->finish(*next.job, {}, {});
        hold.lock();

        running_.erase_if([id](const running_job& each) { return each.queue == id; });
        queue.empty() ? void(queues_.erase(id)) : void(waiting_.push_back(id));
        if (next.pending != nullptr) --*next.pending;
        job_finished_.notify_all();
    }

    const pool_sizing limits_;
    mutable std::mutex mutex_;
    std::condition_variable has_work_, job_finished_;
    // A queue exists only while it is in `waiting_` or in `running_`.
    std::map<u64, ring<queued_job>> queues_;
    ring<u64> waiting_;
    lean_vector<running_job> running_;  // Oldest first.
    lean_vector<owned<thread>> threads_;
    bool is_ending_ = false;
};

}  // namespace detail
RAFTKIT_NAMESPACE_END
