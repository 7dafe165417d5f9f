#pragma once
// Lets code that blocks inside a snapshot job find out that the job has been cancelled. The flag is
// passed through the thread, because the application's images and wrappers lie in between.

#include <atomic>
#include <utility>

#include <raftkit/config.hpp>

RAFTKIT_NAMESPACE_BEGIN
namespace detail {

/// Marks the calling thread as running one step of a job, for the lifetime of this object.
class job_scope {
public:
    explicit job_scope(const std::atomic<bool>& cancelled) noexcept
        : outer_(std::exchange(current_, &cancelled)) {
        static thread_local const exit_detector detector;
    }
    job_scope(job_scope&&) = delete;
    ~job_scope() { current_ = outer_; }

    /// Returns whether the calling thread is running a job.
    static bool is_active() noexcept { return current_ != nullptr; }
    /// Returns whether the calling thread is running a job that has been cancelled.
    static bool is_cancelled() noexcept { return is_active() && current_->load(); }
    /// Returns whether a job on the calling thread has called exit().
    static bool is_exiting() noexcept { return is_exiting_; }

private:
    // exit() destroys the caller's thread-local objects before any static one, and does not unwind
    // the stack.
    struct exit_detector {
        ~exit_detector() { is_exiting_ = is_active(); }
    };

    // Exported, because the state machine may be in another shared library than the node.
    [[gnu::visibility("default")]] static inline thread_local const std::atomic<bool>* current_ =
        nullptr;
    [[gnu::visibility("default")]] static inline thread_local bool is_exiting_ = false;

    const std::atomic<bool>* outer_;
};

}  // namespace detail
RAFTKIT_NAMESPACE_END
