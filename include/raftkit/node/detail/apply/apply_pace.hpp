#pragma once
// Measures how long the state machine takes for an entry, on every member and across terms. The
// result bounds each batch by time, and predicts the delay of a command. Only the thread that
// applies entries may use it, or the event loop between two steps.

#include <algorithm>
#include <utility>

#include <raftkit/base/detail/load/work_sample.hpp>

RAFTKIT_NAMESPACE_BEGIN
namespace detail {

class apply_pace {
public:
    /// `shares_work` means that the state machine may pay a fixed cost per batch, such as a commit.
    explicit apply_pace(bool shares_work) noexcept : shares_work_(shares_work) {}

    /// Returns the most entries for the next batch.
    u64 batch_entries() const noexcept { return batch_entries_; }
    /// Returns the recent cost of entries. The sample is empty until there are measurements.
    work_sample cost() const noexcept { return cost_; }
    /// Returns the time for a batch of one entry if batches share work, and 0 otherwise.
    duration batch_cost() const noexcept { return single_; }
    /// Returns how many entries a follower's core should release ahead of the state machine.
    u64 window_entries() const noexcept {
        if (cost_.units == 0) return 256;
        return std::max(cost_.units_in(milliseconds(100)), 4 * batch_entries_);
    }

    /// After a pause, the next commands may be of another kind, so batches start small again.
    void begin_step(instant now) noexcept {
        if (now - step_ended_at_ > milliseconds(100) && !has_backlog_) batch_entries_ = 1;
    }
    /// Sizes the next batch. It is at most four times as large as a recent one, because the cost of
    /// a few entries says little about that of many.
    void on_batch(work_sample batch, duration slice) noexcept {
        const u64 proven = std::max(4 * batch.units, batch_entries_ - batch_entries_ / 4);
        const u64 fitting = shares_work_ ? batch.units_in(shared_batch_time(batch, slice))
                                         : std::min(batch.units_in(plain_batch_time), plain_max_);
        batch_entries_ = std::max<u64>(std::min(proven, fitting), 1);
    }
    /// Records a step that has applied entries. If its slice has left a backlog, the wait for the
    /// next step counts as a cost too, because other groups or the event loop use that time.
    void end_step(work_sample step, instant now, bool leaves_backlog) noexcept {
        const instant previous_end = std::exchange(step_ended_at_, now);
        if (std::exchange(has_backlog_, leaves_backlog)) step.time = now - previous_end;
        update_cost(step, now);
        if (cost_.units != 0)
            plain_max_ = std::min(cost_.units_in(plain_batch_time), plain_batch_entries_max);
    }

private:
    // Small batches cost a state machine nothing if it applies one command at a time. The applier
    // then reads its clock often enough to keep timeouts among commands of very different cost.
    static constexpr duration plain_batch_time = microseconds(250);
    static constexpr u64 plain_batch_entries_max = 64;
    static constexpr duration period_length = milliseconds(500);

    struct period {
        work_sample total, longest;
    };

    // The time for a single entry is added twice. Otherwise a fixed cost above the budget would
    // keep the batches at one entry, although larger ones would take no longer.
    duration shared_batch_time(work_sample batch, duration slice) noexcept {
        single_ = batch.units == 1 ? batch.time : std::min(single_, batch.time * 4);
        return std::min(slice, seconds(60)) * 5 + single_ * 2 + milliseconds(1);
    }

    // The cost is the average of the last two periods without their longest step, so that a stall
    // does not count. Three slow steps in a row raise it at once.
    void update_cost(work_sample step, instant now) noexcept {
        if (now >= period_ends_at_) {
            const bool has_paused = now - step.time >= period_ends_at_ + period_length;
            previous_ = has_paused ? period{} : current_;
            current_ = {};
            period_ends_at_ = now + period_length;
        }
        current_.total = current_.total + step;
        if (step.time > current_.longest.time) current_.longest = step;
        const bool was_longer = previous_.longest.time > current_.longest.time;
        cost_ = previous_.total + current_.total - (was_longer ? previous_ : current_).longest;

        const duration newest = step.time / static_cast<i64>(step.units);
        const duration least = std::min({newest, recent_[0], recent_[1]});
        recent_[1] = std::exchange(recent_[0], newest);
        if (least > cost_.time_for(1)) cost_ = {1, least};
    }

    bool shares_work_, has_backlog_ = false;
    u64 batch_entries_ = 1, plain_max_ = plain_batch_entries_max;
    duration single_;       // An estimate of the time for a batch of one entry.
    duration recent_[2]{};  // The time per entry in the last two steps.
    period current_, previous_;
    work_sample cost_;
    instant step_ended_at_{}, period_ends_at_{};
};

}  // namespace detail
RAFTKIT_NAMESPACE_END
