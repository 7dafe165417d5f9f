#pragma once
// Admits the commands of a client to one group. It predicts their delay from the client's own open
// commands, and applies the admission_rule. A client cannot hold a command for a better prediction
// as a node does, so it leaves a premature decision to the leader.

#include <algorithm>
#include <utility>

#include <raftkit/base/detail/load/queue_meter.hpp>
#include <raftkit/remote/detail/command_protocol.hpp>

RAFTKIT_NAMESPACE_BEGIN
namespace detail::command_protocol {

class route_admission {
public:
    /// Returns the number of commands that were admitted and have not completed.
    u64 open_commands() const noexcept { return open_; }

    /// Returns whether a new command is admitted. If so, it must be passed to on_completed().
    bool admit(instant now, instant deadline) noexcept {
        const delay_prediction delay = for_session(meter_.predict(open_, 1, now));
        if (!rule_.admits(delay, now, deadline) && rejects(delay, now, deadline)) return false;
        ++open_;
        return true;
    }
    /// Returns whether an admitted command that may have waited can still succeed behind `sent`
    /// calls. Otherwise the caller must reject it.
    bool admit_again(u64 sent, instant now, instant deadline) noexcept {
        const delay_prediction delay = meter_.predict(std::min(sent, open_), 1, now);
        return admission_rule::fits_timeout(delay, now, deadline) || !rejects(delay, now, deadline);
    }
    void on_completed(bool was_executed) noexcept {
        --open_;
        executed_ += u64{was_executed};
    }
    /// Takes the measurements. The wait for a leader is no measure of its latency.
    void update(bool has_leader, instant now) noexcept {
        const u64 executed = std::exchange(executed_, 0), backlog = has_leader ? open_ : 0;
        if (meter_.has_news(executed, backlog)) meter_.update(executed, backlog, now);
    }
    /// Discards the measurements, because the leader has changed or lacks disk space. The rate at
    /// which a full disk accepts commands says nothing about the capacity once it has space.
    void forget_capacity() noexcept { meter_ = make_meter(); }
    /// Adopts the latency with which the leader has answered a report.
    void on_leaders_latency(duration latency) noexcept { meter_.adopt_latency(latency); }

    /// Returns the number of rejections to report to the leader now, which may be 0. Without these
    /// reports, the leader would not know that it is overloaded.
    u64 take_report(instant now) noexcept {
        if (unreported_ == 0 || now < report_at_) return 0;
        const u64 count = std::min(unreported_, reported_rejections_max);
        unreported_ -= count;
        report_at_ = now + heartbeat_period;
        return count;
    }

private:
    static queue_meter make_meter() noexcept {
        queue_meter meter(1);
        meter.adopt_latency({});
        return meter;
    }
    bool rejects(delay_prediction delay, instant now, instant deadline) noexcept {
        if (rule_.is_premature(delay, now, deadline)) return false;
        // An estimate that may only have measured a stall must not reject a much longer timeout.
        const duration measured = meter_.capacity(now).time;
        if (meter_.is_provisional(now) && measured.ns != 0 && now + measured * 4 < deadline &&
            !admission_rule::fits_timeout(delay, now, deadline))
            return false;
        rule_.on_rejected(delay, now);
        meter_.on_rejected(now);
        ++unreported_;
        return true;
    }

    queue_meter meter_ = make_meter();
    admission_rule rule_;
    u64 open_ = 0, executed_ = 0, unreported_ = 0;
    instant report_at_{};
};

}  // namespace detail::command_protocol
RAFTKIT_NAMESPACE_END
