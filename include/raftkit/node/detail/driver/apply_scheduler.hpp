#pragma once
// Decides when and where the applier runs its next step: inside poll(), or as a job on the apply
// executor's thread.
//
// Invariants: at most one step runs at a time, and the event loop does not read the applier's
// progress while a step runs elsewhere. After a step has used up `apply_slice`, no other step runs
// in the same poll(). Event loop only.

#include <raftkit/node/detail/driver/node_state.hpp>
#include <raftkit/policy/execute.hpp>

RAFTKIT_NAMESPACE_BEGIN
namespace detail {

template <class Applier>
class apply_scheduler : private operation {
public:
    apply_scheduler(node_state& state, Applier& applier) noexcept
        : state_(state), applier_(applier) {}

    /// Returns true while a step is running on the executor's thread.
    bool is_running() const noexcept { return running_; }
    bool is_idle() const noexcept { return !running_ && !unfinished_; }
    bool is_due() const noexcept { return !running_ && (unfinished_ || applier_.has_work()); }
    instant next_read_timeout() const noexcept { return running_ ? never : applier_.reads_due(); }
    void begin_poll() noexcept { slice_used_ = false; }

    /// Lets the applier apply the next committed entries if it has work, either on this thread or
    /// as a job on `executor`. Returns true only if such a step ran on this thread.
    /// Proposals whose `finish` function is `Expected` are completed by a direct call.
    template <operation::finish_fn Expected>
    bool step(auto& executor) noexcept {
        if (!is_due()) return false;
        if (detail::applies_in_poll(executor)) {
            if (unfinished_ && slice_used_) return false;
            unfinished_ = applier_.template step<Expected>(state_.clocks.monotonic,
                                                           state_.options.apply_slice);
            slice_used_ = unfinished_;
            return true;
        }
        running_ = true;
        unfinished_ = false;
        job_slice_ = state_.options.apply_slice;
        applier_.take_staged();
        finish = &run_on_executor<Expected>;
        executor.run(static_cast<operation&>(*this));
        return false;
    }

    /// Handles the `applied` event that a step on the executor's thread posts when it completes.
    void on_step_completed() noexcept {
        RAFTKIT_ASSERT(running_);
        running_ = false;
        unfinished_ = job_unfinished_;
    }

private:
    template <operation::finish_fn Expected>
    static void run_on_executor(operation& job, error, byte_span) noexcept {
        auto& self = static_cast<apply_scheduler&>(job);
        self.job_unfinished_ = self.applier_.template run_step<Expected>(
            self.state_.clocks.monotonic, self.job_slice_);
        self.state_.port().post(applied{self.applier_.applied(), {}});
    }

    node_state& state_;
    Applier& applier_;
    bool running_ = false, slice_used_ = false;
    bool unfinished_ = false;  // The applier still had work at the end of its last step.
    // The executor's thread stores here whether its step left work unfinished.
    bool job_unfinished_ = false;
    // A copy of the option `apply_slice`, because reconfigure() may replace the options during a
    // step.
    duration job_slice_{};
};

}  // namespace detail
RAFTKIT_NAMESPACE_END
