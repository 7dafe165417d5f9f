#pragma once
// Predicts the delay of a first-in, first-out pipeline from the work that leaves it. The leader
// measures its uncommitted bytes this way, and a follower or a client its open commands.
//
// The rate of completions shows the capacity only while work is queueing. Otherwise it shows the
// offered load, and would reject a burst that the pipeline can carry. The meter therefore works in
// rounds. A round ends when the backlog that existed at its start has left. The pipeline is
// saturated if a round takes much longer than the unloaded latency, even without its longest wait,
// or if its size explains that wait. A stall or an election causes only one long
// wait, and a long round trip raises the unloaded latency, so neither counts.
//
// A member may do most of a round's work during the previous round. That round then looks like a
// stall, and this one looks too fast. A round alone therefore cannot show a much higher capacity.

#include <algorithm>
#include <optional>
#include <utility>

#include <raftkit/base/detail/load/admission_rule.hpp>
#include <raftkit/base/detail/load/batch_overhead.hpp>
#include <raftkit/base/detail/load/work_sample.hpp>

RAFTKIT_NAMESPACE_BEGIN
namespace detail {

class queue_meter {
public:
    /// A backlog of up to `small_backlog` units is assumed to cause no queueing.
    explicit queue_meter(u64 small_backlog) noexcept : small_backlog_(small_backlog) {}

    /// Returns false if update() would do nothing, so that the caller need not read its clock.
    bool has_news(u64 completed, u64 backlog) const noexcept {
        return completed != 0 || backlog != backlog_;
    }
    /// Records the units that have `completed` since the last call, and those that remain.
    void update(u64 completed, u64 backlog, instant now) noexcept {
        if (backlog + completed > backlog_) added_at_ = now;
        backlog_ = backlog;
        if (round_size_ == 0) return begin_round(backlog, now, true);
        if (completed != 0) add({completed, now - progress_at_}, now);
        if (backlog != 0 && round_.units < round_size_) return;
        if (completed != 0) end_round(now);
        begin_round(backlog, now, false);
    }
    /// Replaces the allowance for slow batches with the leader's latency(). A follower or a client
    /// cannot measure it, because a smaller share of a batch looks like a smaller batch.
    void adopt_latency(duration of_leader) noexcept {
        leaders_latency_ = std::clamp(of_leader, duration{}, batch_overhead::allowance_max);
    }
    /// Keeps the estimate while rejections hold the queue below the threshold of saturation. It
    /// still expires if nothing completes, because the rejections might prevent new measurements.
    void on_rejected(instant now) noexcept {
        const bool is_measuring =
            round_size_ != 0 && now < completed_at_ + memory + last_round_.time;
        if (is_measuring && is_saturated(now) && last_round_.time > latency_ + latency_ / 2)
            mark_saturated(now);
    }

    /// Returns true if a prediction rests on one round, which may only have stalled. The backlog
    /// behind a stall leaves soon after that round has ended.
    bool is_provisional(instant now) const noexcept {
        return !is_saturated(now) || now < saturated_since_ + long_round();
    }
    /// Returns the recent work of a saturated pipeline, and an empty sample otherwise.
    work_sample capacity(instant now) const noexcept {
        if (is_saturated(now)) return was_stall_ ? capacity_ : capacity_ + round_;
        // The wait for a large batch gives an upper bound for the capacity.
        const work_sample unfinished = round_ + work_sample{batch_, now - progress_at_};
        const bool is_large = unfinished.units > small_backlog_;
        return is_large && is_long_for_its_size(unfinished) ? unfinished : work_sample{};
    }
    /// Returns the time that work takes without a queue, or the allowance for slow batches.
    duration latency() const noexcept {
        return std::max(latency_, leaders_latency_.value_or(overhead_.allowance()));
    }
    /// Predicts the delay of `units` more units behind `backlog`.
    delay_prediction predict(u64 backlog, u64 units, instant now) const noexcept {
        if (backlog == 0) return {};
        const work_sample rate = capacity(now);
        if (rate.units == 0) return {};
        // A batch that is still under way may be about to end, so only half of it counts.
        if (!is_saturated(now)) backlog -= std::min(backlog, batch_) / 2;
        const duration own = rate.time_for(units);
        // A short measurement says little about a delay that is many times as long, and a long
        // stall within the measurement says even less.
        const duration stall = long_stall_ <= rate.time ? long_stall_ : duration{};
        const duration limit = (rate.time - stall + (now - progress_at_)) * 16 + stall * 2;
        return {std::min(rate.time_for(backlog + units), limit), own, (latency() + own) * 2};
    }

private:
    static constexpr duration memory = seconds(1);

    duration long_round() const noexcept {
        return latency_ + std::min(latency_ + milliseconds(50), milliseconds(250));
    }
    // An estimate outlasts a single unit that takes longer than `memory`.
    bool is_saturated(instant now) const noexcept {
        return now < saturated_until_ || (saturated_until_ > progress_at_ && round_size_ != 0);
    }
    void mark_saturated(instant now) noexcept { saturated_until_ = now + memory; }
    void report_saturation(work_sample evidence, instant now) noexcept {
        if (was_stall_)
            evidence.time = evidence.time + std::min(last_round_.time, evidence.time * 3);
        if (now >= saturated_until_) {
            capacity_ = evidence;
            saturated_since_ = now;
        }
        mark_saturated(now);
    }

    void add(work_sample progress, instant now) noexcept {
        round_ = round_ + progress;
        const duration expected = std::max(capacity_.time, capacity_.time_for(progress.units));
        if (progress.time > std::max({memory, long_stall_, expected * 4}))
            long_stall_ = progress.time;
        if (progress.time > longest_wait_.time) longest_wait_ = progress;
        const work_sample steady = round_ - longest_wait_;
        if (is_saturated(now) && round_.time > long_round()) mark_saturated(now);
        if (steady.time > long_round()) report_saturation(steady, now);
        if (is_long_for_its_size(round_)) report_saturation(round_, now);
        completed_at_ = progress_at_ = now;
        batch_ = backlog_;
    }
    // A group commit completes most of a round at once, so its longest wait may be no stall. Unlike
    // a stall, it takes about as long for each unit as the round before it did. A much smaller
    // round gives only a rough idea of that time.
    bool is_long_for_its_size(work_sample round) const noexcept {
        const i64 tolerance = round.units >= last_round_.units * 4 ? 8 : 2;
        return round.time > std::clamp(latency_ * 3, milliseconds(20), long_round()) &&
               round.time <= last_round_.time_for(round.units) * tolerance;
    }

    void begin_round(u64 backlog, instant now, bool was_idle) noexcept {
        round_ = longest_wait_ = {};
        round_size_ = batch_ = backlog;
        round_added_at_ = added_at_;
        progress_at_ = now;
        began_idle_ = was_idle;
    }

    void update_capacity() noexcept {
        const duration expected = capacity_.time_for(round_.units);
        const work_sample both = last_round_ + round_;
        const bool follows_stall = was_stall_;
        // One round that its size does not explain has stalled. Two in a row are a slowdown.
        was_stall_ = !was_stall_ && round_.time > std::max(long_round(), expected * 4);
        if (was_stall_) return;
        // Much faster work replaces an estimate from a few units, or from rounds that were too
        // small to fill the pipeline.
        const bool is_weak = capacity_.units <= 8 || round_.units >= last_round_.units * 2;
        if (is_weak && capacity_.time_for(both.units) > both.time * 2)
            capacity_ = {};
        else if (follows_stall && expected > round_.time)
            return;
        if (capacity_.time > memory / 2 && capacity_.units > 8)
            capacity_ = {capacity_.units / 2, capacity_.time_for(capacity_.units / 2)};
        capacity_ = capacity_ + round_;
    }
    // The latency falls at once. It rises only gradually, so that a growing queue is not mistaken
    // for a slower network or disk, unless a small round on a calm pipeline has measured it.
    void end_round(instant now) noexcept {
        update_capacity();
        // One batch can take several updates, so its size is derived from the rate.
        overhead_.add({(last_round_ + round_).units_in(longest_wait_.time), longest_wait_.time});
        overhead_.limit_to(round_.time);
        last_round_ = round_;
        if (round_.time < long_stall_) long_stall_ = {};
        const bool is_calm = now >= saturated_until_ + memory * 10;
        // Rejections have left so little work that the pipeline itself must have become slower.
        const bool is_starved = round_.units <= small_backlog_;
        if (is_calm || is_starved) latency_ = latency_ + round_.time / 16;
        const bool is_direct = is_calm && began_idle_ && round_size_ <= small_backlog_;
        // A round is shorter than the latency if its newest unit was added long before it began.
        if (is_direct || now - round_added_at_ < latency_) latency_ = now - round_added_at_;
    }

    u64 small_backlog_, backlog_ = 0;
    u64 round_size_ = 0;  // The backlog at the start of the round, or 0 while there is none.
    u64 batch_ = 0;       // The backlog at the last progress, which one group commit may contain.
    bool began_idle_ = false, was_stall_ = false;
    work_sample round_, longest_wait_, last_round_, capacity_;
    batch_overhead overhead_;
    std::optional<duration> leaders_latency_;
    duration latency_ = milliseconds(10);
    duration long_stall_;  // An unexplained wait, which is kept until a shorter round has ended.
    instant added_at_{}, round_added_at_{};  // When the newest unit, and the round's, was added.
    instant progress_at_{}, completed_at_{}, saturated_since_{}, saturated_until_{-memory.ns * 10};
};

}  // namespace detail
RAFTKIT_NAMESPACE_END
