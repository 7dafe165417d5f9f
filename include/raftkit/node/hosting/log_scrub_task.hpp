#pragma once
// Verifies the host's log once per `snapshot_scrub_interval`, in small steps on a snapshot thread.
// The log itself handles the corruption that a step finds.
//
// Invariant: at most one step runs at a time. Only the event loop may use the task.

#include <atomic>

#include <raftkit/base/error_text.hpp>
#include <raftkit/node/hosting/monitor.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace hosting {

class log_scrub_task : private operation {
public:
    log_scrub_task(scheduler& host, monitor& reports, const shared_executor& executor, instant now)
        : operation(&run_step), host_(host), monitor_(reports), executor_(executor) {
        schedule_next_pass(now);
    }

    /// Handles a completed step, starts the next one if it is due, and returns when to call again.
    instant advance(instant now) noexcept {
        if (running_ && !completed_.exchange(false)) return never;
        if (std::exchange(running_, false)) on_step_completed(now);
        if (now < next_step_at_) return next_step_at_;
        running_ = true;
        executor_.run(*this);
        return never;
    }

private:
    static void run_step(operation& job, error why, byte_span) noexcept {
        auto& self = static_cast<log_scrub_task&>(job);
        self.outcome_ = why ? result<log_scrubbed>(why) : self.host_.log().scrub_step();
        self.completed_.store(true);
        self.host_.inbox().wake();
    }

    void on_step_completed(instant now) noexcept {
        if (!outcome_) {
            monitor_.log("cannot verify the log: " + to_string(outcome_.why()));
            return schedule_next_pass(now);
        }
        if (outcome_->found) monitor_.on(damage_found{*outcome_->found, damage_verdict::repair});
        if (outcome_->ended) return schedule_next_pass(now);
        const auto bytes = static_cast<u32>(outcome_->bytes);
        next_step_at_ = host_throttle(monitor_.throttle()).admit({bulk_use::scrub, bytes}, now);
    }

    void schedule_next_pass(instant now) noexcept {
        const duration interval = host_.options().node.snapshot_scrub_interval;
        next_step_at_ = interval.ns != 0 ? now + interval : never;
    }

    scheduler& host_;
    monitor& monitor_;
    result<log_scrubbed> outcome_{log_scrubbed{}};
    std::atomic<bool> completed_{false};
    bool running_ = false;
    instant next_step_at_ = never;
    shared_executor executor_;  // Its destructor waits for the running step, so it comes last.
};

}  // namespace hosting

RAFTKIT_NAMESPACE_END
