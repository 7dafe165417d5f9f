#pragma once
// One thread that runs jobs in the order in which they came: where snapshots are written, read and
// taken apart while the loop goes on. The thread starts with the first job, so that a node that
// never saves never has one. The handle can be moved; whoever holds it last ends the thread.
//
//   any thread: run(job) -> queue -> the worker: job.finish(job, {}, {})
//
// A job that can't be run is finished with the reason, inside run(): `busy` if the thread could not
// be started (the caller backs off as after any failed save, and the next job tries again),
// `stopped` if it still waited when the executor was destroyed. So every job is finished exactly
// once.

#include <utility>

#include <raftkit/base/detail/exchange.hpp>
#include <raftkit/port/operation.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace detail {

class worker;  // the part that does not move: its thread has its address

}  // namespace detail

class thread_executor {
public:
    thread_executor() noexcept = default;
    thread_executor(thread_executor&& other) noexcept
        : worker_(detail::lean_exchange(other.worker_, nullptr)) {}
    thread_executor& operator=(thread_executor&& other) noexcept {
        detail::lean_swap(worker_, other.worker_);
        return *this;
    }
    // Waits for the job that runs; those behind it end `stopped`.
    ~thread_executor();

    // Requires: calls come from one thread at a time, or after the first one has returned.
    void run(operation& job) noexcept;

private:
    detail::worker* worker_ = nullptr;
};

RAFTKIT_NAMESPACE_END

#if RAFTKIT_BODIES
#include <raftkit/policy/impl/thread_executor.hpp>
#endif
