#pragma once
// Halts an event loop when a snapshot job or an apply thread has called exit(). The node cannot
// stop, because it would wait for that job. It must not keep running either, because exit() goes on
// to destroy the static objects that `apply` and the callbacks use. The halted loop and its nodes
// are never destroyed.

#include <atomic>

#include <raftkit/io/clock.hpp>
#include <raftkit/io/detail/apply_steps.hpp>
#include <raftkit/io/detail/job_scope.hpp>
#include <raftkit/port/operation.hpp>

RAFTKIT_NAMESPACE_BEGIN
namespace detail {

class exit_halt : operation {
public:
    /// Returns false unless a job on the calling thread has called exit(). Otherwise halts `loop`
    /// and returns true, and the caller must not wait for that loop. Idempotent.
    template <class Loop>
    static bool halt_if_exiting(Loop& loop, const apply_steps& steps) noexcept {
        if (!job_scope::is_exiting() || loop.here() || loop.ended()) return false;
        if (has_halted(&loop)) return true;
        newest_ = new exit_halt(&loop);
        loop.run(*newest_);
        // The wait is limited because the loop may need a lock that the job holds.
        const instant deadline = monotonic_now() + seconds(5);
        while (!(newest_->has_run_.load() && steps.others_finished()) && monotonic_now() < deadline)
            sleep_until(monotonic_now() + milliseconds(1));
        return true;
    }
    /// Returns whether the calling thread has halted `loop`.
    static bool has_halted(const void* loop) noexcept {
        const exit_halt* each = newest_;
        while (each != nullptr && each->loop_ != loop) each = each->older_;
        return each != nullptr;
    }

private:
    explicit exit_halt(const void* loop) noexcept : operation(&block), loop_(loop) {}

    // A loop that has just ended calls this function on the exiting thread, which must continue.
    static void block(operation& self, error, byte_span) noexcept {
        static_cast<exit_halt&>(self).has_run_.store(true);
        while (!job_scope::is_exiting()) sleep_until(monotonic_now() + minutes(1));
    }

    static inline thread_local exit_halt* newest_ = nullptr;

    const void* loop_;
    const exit_halt* older_ = newest_;
    std::atomic<bool> has_run_{false};
};

}  // namespace detail
RAFTKIT_NAMESPACE_END
