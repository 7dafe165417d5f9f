#pragma once
// Decides when and where the applier runs its next step: inside poll(), or as a job on another
// thread. That thread belongs to the policy `apply_on` if the policy has one. Otherwise the option
// `apply_off_loop` selects a thread of this node or the pool of its host.
//
// Invariants: at most one step runs at a time. While a step runs elsewhere, the event loop does not
// read the applier's progress, and calls no listener. After the steps of a poll() have used up
// `apply_slice`, no other step applies entries in that poll(). Event loop only.

#include <optional>
#include <type_traits>
#include <utility>

#include <raftkit/node/detail/driver/node_state.hpp>
#include <raftkit/node/group_resources.hpp>
#include <raftkit/policy/execute.hpp>
#include <raftkit/policy/thread_executor.hpp>

RAFTKIT_NAMESPACE_BEGIN
namespace detail {

template <class Applier, bool IsHosted>
class apply_scheduler : private operation {
public:
    apply_scheduler(node_state& state, Applier& applier) noexcept
        : state_(state), applier_(applier), steps_(&state.inbox.steps()) {
        hosting::group_resources* const host = state.options.resources;
        if (host != nullptr) steps_ = &host->steps;
        if (!state.options.apply_off_loop) return;
        if constexpr (IsHosted) {
            if (host != nullptr && host->apply_pool != nullptr)
                own_executor_.emplace(*host->apply_pool, state.options.who.group);
        }
        if (!own_executor_) own_executor_.emplace();
    }

    /// Decides where the steps run. `executor` is the policy `apply_on`.
    void open(auto& executor) noexcept {
        if (own_executor_) publish(*own_executor_);
        if (!detail::applies_in_poll(executor)) publish(executor);
        stays_on_loop_ = !own_executor_ && detail::applies_in_poll(executor);
        if (stays_on_loop_) applier_.limit_proposals(proposals_per_step);
    }
    /// Returns true if all steps run inside poll().
    bool stays_on_loop() const noexcept { return stays_on_loop_; }
    /// Returns true while a step is running on the executor's thread.
    bool is_running() const noexcept { return running_; }
    bool is_idle() const noexcept { return !running_ && !unfinished_; }
    bool is_due() const noexcept {
        if (running_) return false;
        return unfinished_ || (intake_ != intake::closed && (new_watch_ || applier_.has_work()));
    }
    instant next_read_timeout() const noexcept { return running_ ? never : applier_.reads_due(); }
    void begin_poll() noexcept {
        slice_used_ = false;
        time_used_ = {};
    }

    /// Lets the applier apply the next committed entries if it has work, either on this thread or
    /// as a job. Returns true only if such a step ran on this thread.
    /// Proposals whose `finish` function is `Expected` are completed by a direct call.
    template <operation::finish_fn Expected>
    bool step(auto& executor) noexcept {
        if (!is_due()) return false;
        if (steps_in_poll() && slice_used_) return false;
        state_.load.expired_commands += applier_.expire_proposals(state_.now);
        if (steps_in_poll()) {
            const mailbox::callback_scope callbacks(state_.inbox);
            unfinished_ = applier_.template step<Expected>(state_.clocks.monotonic,
                                                           state_.options.apply_slice);
            // A short replay completes within the poll() that elects its node.
            if (state_.phase == node_phase::serving)
                time_used_ = time_used_ + applier_.progress().took;
            slice_used_ =
                unfinished_ || (time_used_.ns != 0 && time_used_ >= state_.options.apply_slice);
            return true;
        }
        if (intake_ == intake::last && !unfinished_) intake_ = intake::closed;
        running_ = true;
        unfinished_ = false;
        job_ = {state_.options.apply_slice, std::exchange(new_watch_, false)};
        applier_.take_staged();
        state_.listeners.hold_leadership();
        steps_->add();
        finish = &run_on_executor<Expected>;
        operation& job = *this;
        detail::applies_in_poll(executor) ? run_on(*own_executor_, job) : run_on(executor, job);
        return false;
    }

    /// Handles the `applied` event that a step on the executor's thread posts when it completes.
    void on_step_completed() noexcept {
        RAFTKIT_ASSERT(running_);
        running_ = false;
        unfinished_ = job_.unfinished;
        state_.listeners.release_leadership();
    }
    /// Shows the current state to a new watch, at once or at the beginning of the next job.
    void on_watch_added() noexcept {
        if (steps_in_poll()) return applier_.update_watches();
        new_watch_ = true;
    }

    /// Lets the work that is queued now finish, and starts no job for later work, so that a stream
    /// of requests cannot prevent a shutdown. Returns true once that work has finished.
    bool drain() noexcept {
        if (steps_in_poll()) return true;
        if (intake_ == intake::open) intake_ = intake::last;
        return !running_ && !is_due();
    }
    void cancel_drain() noexcept { intake_ = intake::open; }
    /// Waits until the thread that `apply_off_loop` selected no longer uses the node.
    void join() noexcept { own_executor_.reset(); }

private:
    // Completed commands are usually followed by new ones. The event loop sends those after this
    // many completions, so that the network and the disks work while it applies the rest.
    static constexpr u32 proposals_per_step = 256;

    // Whether jobs may take newly queued work: always, one more time, or not at all.
    enum class intake : u8 { open, last, closed };
    // The event loop does not touch these values while a step runs.
    struct job_state {
        duration slice{};  // A copy, because reconfigure() may replace the options during a step.
        bool updates_watches = false;
        bool unfinished = false;
    };

    template <class Executor>
    void publish(Executor& executor) noexcept {
        state_.apply_executor = &executor;
        state_.run_on_apply_thread = [](void* erased, operation& job) noexcept {
            static_cast<Executor*>(erased)->run(job);
        };
    }

    void run_on(auto& executor, operation& job) noexcept {
        executor.run(job);
        state_.inbox.apply_host() = nullptr;
        if constexpr (std::is_same_v<decltype(executor), thread_executor&>)
            state_.inbox.apply_host() = executor.host();
    }

    // Starting the core initializes the applier, which no job may use at that time.
    bool steps_in_poll() const noexcept { return stays_on_loop_ || !state_.core; }

    // An executor that cannot start a thread calls this function at once, on the event loop.
    template <operation::finish_fn Expected>
    static void run_on_executor(operation& job, error, byte_span) noexcept {
        auto& self = static_cast<apply_scheduler&>(job);
        {
            const apply_steps::scope inside(*self.steps_);
            const mailbox::step_scope batches_commands(self.state_.inbox);
            if (self.job_.updates_watches) self.applier_.update_watches();
            self.job_.unfinished = self.applier_.template run_step<Expected>(
                self.state_.clocks.monotonic, self.job_.slice);
        }
        self.state_.port().post(applied{self.applier_.applied(), {}});
    }

    node_state& state_;
    Applier& applier_;
    apply_steps* steps_;
    bool stays_on_loop_ = true, running_ = false, slice_used_ = false, new_watch_ = false;
    bool unfinished_ = false;  // The applier still had work at the end of its last step.
    duration time_used_;       // By the steps of this poll().
    intake intake_ = intake::open;
    job_state job_;
    std::optional<std::conditional_t<IsHosted, hosting::shared_executor, thread_executor>>
        own_executor_;
};

}  // namespace detail
RAFTKIT_NAMESPACE_END
