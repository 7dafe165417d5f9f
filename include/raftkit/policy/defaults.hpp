#pragma once
// What a node does unless it is told otherwise. Types and values are one aggregate; a program
// overrides a policy by inheriting and declaring the member again.

#include <algorithm>

#include <raftkit/concepts/observer.hpp>
#include <raftkit/policy/compaction/keep.hpp>
#include <raftkit/policy/conflict.hpp>
#include <raftkit/policy/corruption.hpp>
#include <raftkit/policy/detail/save_turn.hpp>
#include <raftkit/policy/execute.hpp>
#include <raftkit/policy/retention.hpp>
#include <raftkit/policy/thread_executor.hpp>
#include <raftkit/policy/throttle.hpp>
#include <raftkit/policy/trigger/combine.hpp>
#include <raftkit/policy/trigger/log.hpp>
#include <raftkit/policy/trigger/time.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace trigger {

// min_spacing<min_gap<any_of<relative_bytes, all_of<entries, relative_bytes{1, 0}>, interval,
// on_close>>>, flat, so that each number is set by its name in the options table. The count of
// entries stands beside a floor of bytes: alone it would save a state of 1 GiB for 16 MiB of log.
// Unlike that combination, it staggers the members' snapshots, and a large log overrides `apart`.
struct standard {
    trigger::relative_bytes relative_bytes{};
    trigger::entries entries{};
    trigger::interval interval{};
    u64 gap_entries = 1;                // min_gap.entries
    duration apart = seconds(30);       // min_spacing.apart
    bool held = false;                  // state: something was due, but too early
    raftkit::detail::save_turn turn{};  ///< State: the wait for this member's turn.

    result<void> validate() const noexcept {
        if (apart.ns < 0) return detail::option_errors.min_spacing_apart.with(apart);
        return detail::validate_all(relative_bytes, entries, interval);
    }
    trigger_verdict due(const growth& since, instant now) noexcept {
        trigger_verdict wanted = first_due(since, now);
        if (since.entries < gap_entries) wanted = {};
        held = wanted && !since.closing && now < earliest_save(since, apart) &&
               !overrides_spacing(since);
        if (held) wanted = {};
        if (!wanted || !staggers(since)) {
            turn = {};
            return wanted;
        }
        const duration window = std::min(apart, standard{}.apart) / 2;
        return turn.has_come(since, now, window) ? wanted : trigger_verdict{};
    }
    instant wake_at(const growth& since) const noexcept {
        return earliest(held ? earliest_save(since, apart) : turn.wake_at(),
                        interval.wake_at(since));
    }

private:
    // Under heavy load the default spacing would grow the log by gigabytes, and writing new blocks
    // is much slower than reusing compacted segments. A save that is cheap in comparison therefore
    // does not wait. An application that has set `apart` or a threshold always gets its spacing.
    bool overrides_spacing(const growth& since) const noexcept {
        constexpr trigger::relative_bytes large_log{.ratio = 32, .bytes_min = 128U << 20};
        return apart == standard{}.apart && has_default_thresholds() &&
               since.bytes >= large_log.threshold(since.snapshot_bytes);
    }
    // An application that has set a threshold gets its saves at exactly that threshold.
    bool staggers(const growth& since) const noexcept {
        return since.member_count > 1 && !since.closing && has_default_thresholds();
    }
    bool has_default_thresholds() const noexcept {
        const standard defaults;
        return entries.count == defaults.entries.count &&
               relative_bytes.ratio == defaults.relative_bytes.ratio &&
               relative_bytes.bytes_min == defaults.relative_bytes.bytes_min &&
               interval.period == defaults.interval.period;
    }
    trigger_verdict first_due(const growth& since, instant now) noexcept {
        constexpr trigger::relative_bytes worth_it{.ratio = 1, .bytes_min = 0};
        const trigger_verdict by_time = interval.due(since, now);  // it remembers: always asked
        const trigger_verdict by_bytes = relative_bytes.due(since, now);
        const trigger_verdict by_count = entries.due(since, now);
        if (by_bytes) return by_bytes;
        if (by_count && worth_it.due(since, now)) return by_count;
        return by_time ? by_time : on_close{}.due(since, now);
    }
};

}  // namespace trigger

namespace compaction {

// A tail, and always what the snapshot before the newest does not cover: a follower that was away
// for less than the time between two saves finds its entries, also when the first save comes.
struct standard : trailing {
    constexpr index_t keep_from(const log_shape& log) const noexcept {
        return std::min(trailing::keep_from(log), to_previous_snapshot{}.keep_from(log));
    }
};

}  // namespace compaction

struct default_policies {
    trigger::standard trigger{};
    compaction::standard compaction{};
    retention::newest retention{};
    throttle::adaptive throttle{};
    conflict::install_cancels_save conflict{};
    corruption::refuse corruption{};
    on_loop apply_on{};
    thread_executor work_on{};
    [[no_unique_address]] null_observer observer{};
};
// No thread and no queue: everything happens inside poll().
struct manual_policies : default_policies {
    inline_executor apply_on{}, work_on{};
};
#if RAFTKIT_BODIES  // with a compiled part it is enough that the part checks them
static_assert(policies<default_policies> && policies<manual_policies>);
static_assert(!std::is_polymorphic_v<default_policies>);
#endif

RAFTKIT_NAMESPACE_END
