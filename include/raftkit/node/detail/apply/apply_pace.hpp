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
        const u64 measured = std::max<u64>(4 * cost_.units, 256);
        if (cost_.units == 0) return measured;
        const bool is_capped = !shares_work_ && batch_entries_ == plain_batch_entries_max;
        const u64 least = is_capped ? cheap_window_entries_min : 4 * batch_entries_;
        return std::max(std::min(cost_.units_in(milliseconds(100)), measured), least);
    }

    /// After a pause, the next commands may be of another kind, so batches start small again. If
    /// the last step's slice has left a backlog, the wait for this step counts as a cost too,
    /// because other groups or the event loop have used that time.
    void begin_step(instant now) noexcept {
        const duration wait = now - step_ended_at_;
        if (wait > milliseconds(100) && !has_backlog_) batch_entries_ = 1;
        step_ = {0, has_backlog_ ? wait : duration{}};
    }
    /// Records a batch, and sizes the next one. That is only a few times as large as a recent one,
    /// because the cost of a few entries says little about that of many. `may_grow` is false if
    /// further entries were waiting, but could not have joined the batch.
    void on_batch(work_sample batch, duration slice, bool may_grow) noexcept {
        const u64 proven =
            std::max((shares_work_ ? 8 : 4) * batch.units, batch_entries_ - batch_entries_ / 4);
        u64 fitting = 0;
        if (shares_work_) {
            single_ = batch.units == 1 ? batch.time : std::min(single_, batch.time * 4);
            const work_sample full = full_batch(batch, slice);
            // The fixed cost may really be one costly command, so it only doubles the size.
            fitting = batch.units_in(full.time);
            if (batch.units > 1) fitting = std::min(full.units, 2 * fitting);
            if (may_grow) batch.time = std::min(batch.time, full.time_for(batch.units));
        } else {
            fitting = std::min(batch.units_in(slice), plain_max_);
        }
        batch_entries_ = std::max<u64>(std::min(proven, fitting), 1);
        step_ = step_ + batch;
    }
    void end_step(instant now, bool leaves_backlog) noexcept {
        if (step_.units == 0) return;
        step_ended_at_ = now;
        has_backlog_ = leaves_backlog;
        update_cost(step_, now);
        const work_sample all = previous_.total + current_.total;
        const u64 entries = all.units_in(plain_batch_time);
        plain_max_ = entries >= cheap_entries_min ? plain_batch_entries_max : entries;
    }

private:
    // A state machine that applies one command at a time gets costly commands in small batches. The
    // applier then reads its clock often enough to keep timeouts among commands of very different
    // cost. Cheap commands get larger batches, because each batch costs about 500 instructions. The
    // maximum bounds how long costly commands block the event loop if they follow cheap ones.
    static constexpr duration plain_batch_time = microseconds(250);
    static constexpr u64 cheap_entries_min = 5, plain_batch_entries_max = 32;
    // One step applies many batches of cheap commands, so a window of four would cut it short.
    static constexpr u64 cheap_window_entries_min = 1024;
    static constexpr duration period_length = milliseconds(500);

    struct period {
        work_sample total, longest;
    };

    // Extrapolates the largest batch that a backlog would get. A fixed cost would otherwise be
    // charged to every entry of a burst. The time for a single entry is allowed twice, or a fixed
    // cost above the budget would keep the batches at one entry.
    work_sample full_batch(work_sample batch, duration slice) const noexcept {
        const duration budget = std::min(slice, seconds(60)) * 5 + single_ * 2 + milliseconds(1);
        const work_sample further{std::max<u64>(batch.units - 1, 1),
                                  std::max(batch.time - single_, duration{})};
        const u64 entries =
            std::max(batch.units_in(budget), 1 + further.units_in(budget - single_));
        return {entries, budget};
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
    work_sample step_, cost_;
    instant step_ended_at_{}, period_ends_at_{};
};

}  // namespace detail
RAFTKIT_NAMESPACE_END
