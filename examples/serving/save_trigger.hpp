#pragma once
// The servers' snapshot trigger. It fires every --snapshot-entries entries. It fires earlier if the
// log has grown large relative to the state, or if the last snapshot is old. A few large values
// therefore cannot fill the disk or slow down the next start.

#include <raftkit/policy/defaults.hpp>

namespace serving {

struct save_trigger {
    /// The trigger for --snapshot-entries. A count of `trigger::by_hand` disables all automatic
    /// snapshots, including those of `by_growth`.
    raftkit::trigger::entries by_option{};
    raftkit::trigger::standard by_growth{};

    raftkit::result<void> validate() const noexcept {
        const raftkit::result<void> first = by_option.validate();
        return first ? by_growth.validate() : first;
    }
    raftkit::trigger_verdict due(const raftkit::growth& since, raftkit::instant now) noexcept {
        if (by_hand()) return {};
        // Always call `by_growth`, because it keeps state between calls.
        const raftkit::trigger_verdict grown = by_growth.due(since, now);
        const raftkit::trigger_verdict asked = by_option.due(since, now);
        if (asked || since.closing)
            return asked;  // at shutdown, growth alone does not justify the delay of a snapshot
        return grown;
    }
    raftkit::instant wake_at(const raftkit::growth& since) const noexcept {
        return by_hand() ? raftkit::never : by_growth.wake_at(since);
    }

private:
    bool by_hand() const noexcept { return by_option.count == raftkit::trigger::by_hand; }
};

}  // namespace serving
