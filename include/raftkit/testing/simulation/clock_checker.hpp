#pragma once
// Compares the replicated clock of a state machine with timers against simulated real time. The
// real time of a log entry is the time at which the leader appended it.

#include <algorithm>
#include <map>
#include <optional>
#include <string>
#include <utility>

#include <raftkit/port/detail/clock_entry.hpp>
#include <raftkit/testing/simulation/journal.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace testing::simulated {

class clock_checker {
public:
    clock_checker(journal& log, const node_options& options) noexcept
        : log_(&log), options_(&options) {}

    /// Whether a late clock entry counts as a failure. Set it only while no fault is active.
    bool expects_punctuality = false;

    /// Returns the clock and the deadline as of the last entry that any node has applied.
    const raftkit::detail::timer_state& latest() const noexcept { return latest_; }
    /// Returns true if the cluster has enabled timers and has logged a clock entry.
    bool started() const noexcept { return bool(latest_.clock_at.term); }

    /// Records that the log of the leader of `last.term` ends at `last.index` at the time `now`.
    void on_leader_polled(log_id last, instant now) {
        appended_.try_emplace({last.term, last.index}, now);
    }
    /// Records that the leader was killed at the time `now`, while a timer was pending and there
    /// was no other fault. The time lost is then checked at the next leader's first clock entry.
    void on_leader_killed(instant now) noexcept {
        if (lag_in_term_) failover_ = {now, *lag_in_term_};
    }
    /// Checks the timers after a command or a clock entry that any node has applied at the time
    /// `now`. Only the first node to apply the entry `at` is checked.
    void on_applied(log_id at, const raftkit::detail::timer_state& timers, instant now);

private:
    static constexpr duration resolution = milliseconds(1);
    static constexpr u32 repeats_max = 1000;

    struct failover {
        instant killed_at;
        duration lag_before;
    };

    static std::string text(duration length) { return seconds_text(instant{} + length, 6); }
    void check_failover(log_id at, const failover& last);
    void check_pace(log_id at, instant clock, instant appended);
    void fail(log_id at, const std::string& what) {
        log_->fail("At entry " + words(at.index) + ", " + what + ".",
                   "raftkit keeps the replicated clock. Unless a custom component modifies or "
                   "delays entries, this is a bug in raftkit.");
    }

    journal* log_;
    const node_options* options_;
    std::map<std::pair<term_t, index_t>, instant> appended_;
    raftkit::detail::timer_state latest_;
    log_id latest_at_;
    // The lag is real time minus the replicated clock. A failover increases it, and nothing else
    // may change it by more than `resolution`.
    std::optional<duration> lag_max_;
    std::optional<duration> lag_in_term_;  // at the first clock entry of the term `latest_at_.term`
    std::optional<failover> failover_;
    instant next_entry_by_ = never;
    u32 repeats_ = 0;  // the number of consecutive calls of on_due() that kept the same deadline
};

inline void clock_checker::on_applied(log_id at, const raftkit::detail::timer_state& timers,
                                      instant now) {
    if (at.index <= latest_at_.index) return;
    if (at.term != latest_at_.term) {
        lag_in_term_.reset();
        next_entry_by_ = never;
    }
    if (timers.now < latest_.now) {
        fail(at, "the replicated clock went backwards from " + seconds_text(latest_.now, 6) +
                     " to " + seconds_text(timers.now, 6));
    }
    if (timers.clock_at == at && timers.fired) {
        ++log_->counts.timers_fired;
        repeats_ = timers.due == latest_.due ? repeats_ + 1 : 0;
        if (repeats_ == repeats_max) {
            log_->fail("Busy timer: next_due() still returns " + seconds_text(timers.due, 6) +
                           " after " + std::to_string(repeats_max) + " calls of on_due().",
                       "on_due() must remove or postpone every deadline up to entry.now.");
        }
    }
    // The time of the append is unknown if the leader crashed or stepped down in the same poll.
    const auto found = appended_.lower_bound({at.term, at.index});
    if (found != appended_.end() && found->first.first == at.term) {
        const instant appended = found->second;
        if (timers.clock_at == at && !lag_in_term_) {
            lag_in_term_ = appended - timers.now;
            if (const auto last = std::exchange(failover_, std::nullopt)) check_failover(at, *last);
        }
        check_pace(at, timers.now, appended);
        // Clock entries must be regular even if the deadline is distant, because a failover loses
        // the time since the last one.
        const duration wait =
            std::min(std::max(timers.due, timers.now) - timers.now, options_->election_timeout_max);
        next_entry_by_ = expects_punctuality && timers.due != never
                             ? std::max(now, appended + wait) + options_->heartbeat_interval
                             : never;
    }
    latest_at_ = at;
    latest_.now = timers.now;
    latest_.due = timers.due;
    if (timers.clock_at == at) latest_.clock_at = at;
}

// Requires: `at` is the clock entry that has set `lag_in_term_`.
inline void clock_checker::check_failover(log_id at, const failover& last) {
    const instant elected_at = appended_.lower_bound({at.term, index_t{}})->second;
    const duration leaderless = elected_at - last.killed_at, lost = *lag_in_term_ - last.lag_before;
    if (lost <= leaderless + options_->election_timeout_max) return;
    fail(at, "the replicated clock has lost " + text(lost) + " in a failover, which exceeds the " +
                 text(leaderless) + " without a leader by more than election_timeout_max");
}

inline void clock_checker::check_pace(log_id at, instant clock, instant appended) {
    const duration lag = appended - clock;
    if (lag_max_ && lag < *lag_max_ - resolution)
        fail(at, "the replicated clock has gained " + text(*lag_max_ - lag) + " on real time");
    if (lag_in_term_ && lag > *lag_in_term_ + resolution) {
        fail(at, "the replicated clock has lost " + text(lag - *lag_in_term_) +
                     " without a change of leader");
    }
    if (expects_punctuality && appended > next_entry_by_) {
        fail(at, "the leader was " +
                     text(appended - next_entry_by_ + options_->heartbeat_interval) +
                     " late for a pending timer, although there was no fault");
    }
    lag_max_ = std::max(lag_max_.value_or(lag), lag);
}

}  // namespace testing::simulated

RAFTKIT_NAMESPACE_END
