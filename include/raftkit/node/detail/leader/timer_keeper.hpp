#pragma once
// Appends a clock entry when a timer of the state machine is due. While a timer is pending, it also
// appends one at regular intervals, because a failover loses the time since the last clock entry.
//
// Invariant: without a pending timer, an idle leader writes only one clock entry per term.

#include <raftkit/base/detail/errors/service.hpp>
#include <raftkit/node/detail/leader/leader_duty.hpp>
#include <raftkit/node/detail/requests/clock_writer.hpp>

RAFTKIT_NAMESPACE_BEGIN
namespace detail {

template <class Admission, class Notify>
class timer_keeper : public leader_duty {
public:
    explicit timer_keeper(const auto& context) noexcept
        : leader_duty(context.state), admission_(context.admission), notify_(context.notify) {}

    void advance() noexcept {
        if (state_.now < deadline()) return;
        if (!timers_enabled(state_)) {
            notify_(rejected{{}, {errc::not_started, 0, service_errors.timers_not_agreed}});
            warn_at_ = state_.now + minutes(1);
            return;
        }
        // Timers usually expire data, which a full disk must not prevent.
        const bool fits = admission_.has_space_for(clock_entry::bytes) ||
                          admission_.takes_allowance(true, clock_entry::bytes);
        // If the log stays full, leader_health transfers leadership, as it does for commands.
        if (!fits) state_.space.on_proposal_rejected(clock_entry::bytes);
        if (!fits || append_clock_entry(state_, admission_, {}))
            retry_at_ = state_.now + state_.options.heartbeat_interval;
    }

    instant deadline() const noexcept {
        if (!state_.machine_has_timers || !state_.leads() || state_.closing || state_.failure)
            return never;
        if (timers_enabled(state_)) return std::max(retry_at_, next_entry_time());
        return state_.timer.due == never ? never : warn_at_;
    }

    void on_role_change(const role_change&) noexcept {
        retry_at_ = elected_at_ = state_.now;
        warn_at_ = state_.now + state_.options.election_timeout_max * 2;
    }

private:
    instant next_entry_time() const noexcept {
        const timer_state& applied = state_.timer;
        const appended_clock& last = state_.last_clock;
        // A new leader starts measuring at once, because it may not have applied all timers yet.
        if (last.at.term != state_.core->term()) return elected_at_;
        if (applied.due == never) return never;
        // The deadline can be converted to this node's clock only through an entry of this term.
        if (applied.clock_at.term != last.at.term) return never;
        const instant due = applied.reading + (std::max(applied.due, applied.now) - applied.now);
        if (applied.clock_at != last.at) return due > last.reading ? due : never;
        // The interval starts short, so that the clock advances even if leaders change rapidly.
        const duration interval =
            std::clamp(last.reading - elected_at_, state_.options.heartbeat_interval,
                       state_.options.election_timeout_max);
        return earliest(std::max(due, last.reading + clock_resolution),
                        align(last.reading + interval, interval));
    }

    // Moves a regular clock entry back to a time that all groups of a host share, so that their
    // entries share log pages, syncs and packets. Four times per interval keep the bursts small.
    instant align(instant latest, duration interval) const noexcept {
        if (interval != state_.options.election_timeout_max) return latest;
        const i64 step = std::max<i64>(interval.ns / 4, 1);
        return {latest.ns - (latest.ns % step + step) % step};
    }

    Admission& admission_;
    Notify notify_;
    instant elected_at_, retry_at_;
    instant warn_at_ = never;  // When to report that the cluster has not enabled timers.
};

}  // namespace detail
RAFTKIT_NAMESPACE_END
