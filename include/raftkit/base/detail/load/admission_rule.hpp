#pragma once
// The one rule that admits a command, given how long it is predicted to wait until it is applied.
// Nodes and remote clients both use it.
//
// A command may wait for three quarters of its timeout, so a burst that fits its timeout succeeds.
// In a lasting overload, that alone would keep the queue at three quarters of the longest timeout,
// and reject every caller with a shorter one. Therefore, while commands are being rejected and the
// queue is older than a command's timeout, that command may queue for only `short_delay`.

#include <algorithm>
#include <utility>

#include <raftkit/base/instant.hpp>

RAFTKIT_NAMESPACE_BEGIN
namespace detail {

struct delay_prediction {
    duration total;  ///< The time until the command has been applied, or 0 if nothing is queued.
    duration own;    ///< The part of `total` for which the command itself uses the bottleneck.
    /// The part of `total` that does not count as queueing. With fewer commands under way, the
    /// bottleneck would be idle during round trips.
    duration pipeline;
};

class admission_rule {
public:
    static constexpr duration short_delay = milliseconds(100);

    /// Returns whether a command that has been admitted before can still succeed.
    static bool fits_timeout(delay_prediction delay, instant now, instant deadline) noexcept {
        return deadline == never || delay.total.ns == 0 || delay.total <= (deadline - now) / 4 * 3;
    }
    /// Returns whether a new command may be queued. Call on_rejected() if it is then rejected.
    bool admits(delay_prediction delay, instant now, instant deadline) noexcept {
        const bool is_short = delay.total <= short_delay + delay.pipeline;
        const bool has_drained = delay.total <= short_delay / 8;
        // After a pause in the calls, such as a loss of the quorum, the queue's age is unknown.
        const bool has_paused = now >= std::exchange(asked_at_, now) + short_delay * 3;
        if (has_paused && now >= rejected_at_ + overload_lasts) resumed_at_ = now;
        if (is_short && now >= rejected_at_ + (has_drained ? short_delay * 3 : overload_lasts))
            queued_since_ = now;
        if (!fits_timeout(delay, now, deadline)) return false;
        const duration queue_age = now - std::max(queued_since_, resumed_at_);
        if (is_short || !is_overloaded(now) || deadline > now + queue_age) return true;
        // Commands that were admitted elsewhere may keep the queue long. A part of the capacity
        // therefore remains open to the callers here.
        if (now < reserve_free_at_) return false;
        reserve_free_at_ = std::max(reserve_free_at_, now - short_delay / 10) + delay.own * 5;
        return true;
    }
    /// Returns true if a command does not fit its timeout, but the queue is so new that the
    /// prediction still rests on earlier commands, which may have been more costly. A caller that
    /// can hold the command should check it again shortly.
    bool is_premature(delay_prediction delay, instant now, instant deadline) const noexcept {
        return !fits_timeout(delay, now, deadline) && !is_overloaded(now) &&
               now - queued_since_ <
                   std::min((deadline - now) / 4, short_delay + delay.pipeline * 2);
    }
    /// A command whose timeout is too short even for a short queue indicates no overload.
    void on_rejected(delay_prediction delay, instant now) noexcept {
        if (delay.total > short_delay / 2) rejected_at_ = now;
    }

    /// Returns true if a command has recently been rejected, and the queue has not drained since.
    bool is_overloaded(instant now) const noexcept {
        return queued_since_ <= rejected_at_ && now < rejected_at_ + overload_lasts;
    }

private:
    static constexpr duration overload_lasts = seconds(1);

    instant queued_since_{}, rejected_at_{-overload_lasts.ns}, reserve_free_at_{};
    instant asked_at_{}, resumed_at_{};  // The last call of admits(), and the first after a pause.
};

/// Lowers the limit for a session that sends to the leader, so that the session rejects its excess
/// before the leader does. The leader's rejection would fail the successors of a command too.
/// The session's measured latency already includes the time of the command itself.
constexpr delay_prediction for_session(delay_prediction delay) noexcept {
    return {delay.total, delay.own,
            delay.pipeline - delay.own * 2 - admission_rule::short_delay * 3 / 10};
}

}  // namespace detail
RAFTKIT_NAMESPACE_END
