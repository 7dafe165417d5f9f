#pragma once
// Tracks the steps of state machines that an event loop has passed to other threads. The loop
// cannot stop before they return, so code inside such a step must not wait for the loop.

#include <atomic>
#include <utility>

#include <raftkit/io/detail/job_scope.hpp>

RAFTKIT_NAMESPACE_BEGIN
namespace detail {

/// The unfinished steps of one node, or of all groups of a host. Thread-safe.
class apply_steps {
public:
    /// Marks the calling thread as running a step that add() has counted, for the lifetime of this
    /// object. The step is also a job, so the application may call exit() or destroy a handle.
    class scope {
    public:
        explicit scope(apply_steps& steps) noexcept : outer_(std::exchange(current_, &steps)) {}
        scope(scope&&) = delete;
        ~scope() { --std::exchange(current_, outer_)->unfinished_; }

    private:
        apply_steps* outer_;
        const std::atomic<bool> never_cancelled_{false};
        const job_scope job_{never_cancelled_};
    };

    void add() noexcept { ++unfinished_; }
    /// Returns whether the calling thread is running one of the steps.
    bool include_caller() const noexcept { return current_ == this; }
    /// Returns whether all steps have finished, apart from the one of the calling thread.
    bool others_finished() const noexcept { return unfinished_ == (include_caller() ? 1 : 0); }

private:
    // Exported, because the state machine may be in another shared library than the node.
    [[gnu::visibility("default")]] static inline thread_local apply_steps* current_ = nullptr;

    std::atomic<int> unfinished_{0};
};

}  // namespace detail
RAFTKIT_NAMESPACE_END
