#pragma once
// Derives the events about overload from the load figures of successive statuses. The node can
// reject thousands of commands per second, so the events summarize them.

#include <raftkit/node/load.hpp>

RAFTKIT_NAMESPACE_BEGIN
namespace detail {

class load_events {
public:
    /// An overload that returns within this time counts as the same one.
    static constexpr duration overload_ends_after = seconds(10);
    static constexpr duration failures_interval = seconds(1);

    /// Passes the events that are due to `notify`. A closing node reports its failures at once.
    void update(const node_load::report& load, instant now, bool closing, const auto& notify) {
        track_overload(load, now, notify);
        if (now < next_failures_at_ && !closing) return;
        const node_load::commands_failed added{
            load.rejected_commands - reported_.rejected, load.expired_commands - reported_.expired,
            load.session_table_rejections - reported_.table_full};
        if (added.rejected == 0 && added.expired == 0 && added.table_full == 0) return;
        reported_ = {load.rejected_commands, load.expired_commands, load.session_table_rejections};
        next_failures_at_ = now + failures_interval;
        notify(added);
    }

private:
    void track_overload(const node_load::report& load, instant now, const auto& notify) {
        const bool begins = load.overloaded && !overload_.overloaded;
        if (begins) {
            overload_ = {.overloaded = true};
            began_at_ = now;
        }
        overload_.rejected += load.rejected_commands - rejected_;
        rejected_ = load.rejected_commands;
        if (!overload_.overloaded) return;
        if (!load.overloaded) {
            if (now - (began_at_ + overload_.lasted) < overload_ends_after) return;
            overload_.overloaded = false;
            return notify(overload_);
        }
        overload_.lasted = now - began_at_;
        if (load.predicted_delay >= overload_.predicted_delay) {
            overload_.predicted_delay = load.predicted_delay;
            overload_.limited_by = load.limited_by;
        }
        if (begins) notify(overload_);
    }

    node_load::overload_changed overload_;
    node_load::commands_failed reported_;  // The sum of all events so far.
    u64 rejected_ = 0;
    instant began_at_, next_failures_at_{-never.ns};
};

}  // namespace detail
RAFTKIT_NAMESPACE_END
