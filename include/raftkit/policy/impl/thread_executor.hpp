#pragma once
// The thread behind thread_executor and hosting::shared_executor, and its queue.

#include <atomic>
#include <condition_variable>
#include <mutex>
#include <new>
#include <utility>

#include <raftkit/base/error.hpp>
#include <raftkit/io/thread.hpp>
#include <raftkit/policy/thread_executor.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace detail {

// A queue of jobs and the thread that runs them. It cannot move, because the thread points to it.
class worker {
public:
    worker() noexcept = default;
    worker(worker&&) = delete;
    ~worker();

    // Jobs are numbered from 1. If `number` is not null, it receives the job's number.
    void run(operation& job, u64* number = nullptr) noexcept;
    // Waits until the job with this number has run. Jobs may raise `number` meanwhile.
    void wait_for(const u64& number) noexcept;

    std::atomic<u32> owners{1};  // The copies of a shared_executor.

private:
    static void work(void* self) noexcept { static_cast<worker*>(self)->work(); }
    void work() noexcept;
    operation* take() noexcept;  // Requires: the guard is held and the queue is not empty

    std::mutex guard_;
    std::condition_variable some_, job_finished_;
    u64 queued_ = 0, finished_ = 0;
    operation* first_ = nullptr;
    operation* last_ = nullptr;
    bool ending_ = false;
    thread thread_;
};

RAFTKIT_INLINE worker::~worker() {
    {
        const std::lock_guard hold(guard_);
        ending_ = true;
    }
    some_.notify_one();
    thread_.join();
    // Fail the jobs that were still queued when the thread exited.
    while (first_ != nullptr) {
        operation* waiting = take();
        waiting->finish(*waiting, error{errc::stopped, 0, "policy/thread_executor"}, {});
    }
}

RAFTKIT_INLINE void worker::run(operation& job, u64* number) noexcept {
    {
        const std::lock_guard hold(guard_);
        if (thread_.running() || thread_.start(&worker::work, this)) {
            job.next = nullptr;
            (last_ == nullptr ? first_ : last_->next) = &job;
            last_ = &job;
            ++queued_;
            if (number != nullptr) *number = queued_;
            some_.notify_one();
            return;
        }
    }
    job.finish(job, error{errc::busy, 0, io_errors.executor_start}, {});
}

RAFTKIT_INLINE void worker::work() noexcept {
    std::unique_lock hold(guard_);
    for (;;) {
        some_.wait(hold, [this] { return ending_ || first_ != nullptr; });
        if (ending_) return;
        operation* job = take();
        hold.unlock();
        job->finish(*job, {}, {});
        hold.lock();
        ++finished_;
        job_finished_.notify_all();
    }
}

RAFTKIT_INLINE void worker::wait_for(const u64& number) noexcept {
    std::unique_lock hold(guard_);
    job_finished_.wait(hold, [&] { return finished_ >= number; });
}

RAFTKIT_INLINE operation* worker::take() noexcept {
    operation* taken = first_;
    first_ = taken->next;
    if (first_ == nullptr) last_ = nullptr;
    taken->next = nullptr;
    return taken;
}

}  // namespace detail

RAFTKIT_INLINE thread_executor::~thread_executor() { delete worker_; }
RAFTKIT_INLINE void thread_executor::run(operation& job) noexcept {
    if (worker_ == nullptr) worker_ = new (std::nothrow) detail::worker;
    if (worker_ != nullptr) return worker_->run(job);
    job.finish(job, error{errc::busy, 0, detail::io_errors.executor_run}, {});
}

namespace hosting {

RAFTKIT_INLINE shared_executor::shared_executor() : worker_(new raftkit::detail::worker) {}
RAFTKIT_INLINE shared_executor::shared_executor(const shared_executor& other) noexcept
    : worker_(other.worker_) {
    ++worker_->owners;
}
RAFTKIT_INLINE shared_executor& shared_executor::operator=(const shared_executor& other) noexcept {
    if (this == &other || worker_ == other.worker_) return *this;
    release();
    worker_ = other.worker_;
    last_job_ = 0;
    ++worker_->owners;
    return *this;
}
RAFTKIT_INLINE shared_executor::~shared_executor() { release(); }

RAFTKIT_INLINE void shared_executor::run(operation& job) noexcept { worker_->run(job, &last_job_); }

RAFTKIT_INLINE void shared_executor::release() noexcept {
    worker_->wait_for(last_job_);
    if (--worker_->owners == 0) delete worker_;
}

}  // namespace hosting

RAFTKIT_NAMESPACE_END
