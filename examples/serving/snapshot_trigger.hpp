#pragma once
// The servers' snapshot trigger. It fires every --snapshot-entries entries. It fires earlier if the
// log has grown large relative to the state, or if the last snapshot is old. A few large values
// therefore cannot fill the disk or slow down the next start.

#include <raftkit/policy/defaults.hpp>

namespace serving {

struct snapshot_trigger {
    /// The trigger for --snapshot-entries. A count of `trigger::by_hand` disables all automatic
    /// snapshots, including those of `by_growth`.
    raftkit::trigger::entries by_entries{};
    raftkit::trigger::standard by_growth{};

    raftkit::result<void> validate() const noexcept {
        const raftkit::result<void> first = by_entries.validate();
        return first ? by_growth.validate() : first;
    }
    raftkit::trigger_verdict due(const raftkit::growth& since, raftkit::instant now) noexcept {
        if (is_manual()) return {};
        // Always call `by_growth`, because it keeps state between calls.
        const raftkit::trigger_verdict growth_due = by_growth.due(since, now);
        const raftkit::trigger_verdict entries_due = by_entries.due(since, now);
        // At shutdown, growth alone does not justify the delay of a snapshot.
        if (entries_due || since.closing) return entries_due;
        return growth_due;
    }
    raftkit::instant wake_at(const raftkit::growth& since) const noexcept {
        return is_manual() ? raftkit::never : by_growth.wake_at(since);
    }

private:
    bool is_manual() const noexcept { return by_entries.count == raftkit::trigger::by_hand; }
};

}  // namespace serving
