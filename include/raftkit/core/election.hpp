#pragma once
// Timers and ballots of elections (Raft §5.2, thesis §9.6 for pre-vote, §4.2.3 for stickiness). No
// rule here knows the log; consensus/elect.hpp puts them together.

#include <array>
#include <utility>

#include <raftkit/base/prng.hpp>
#include <raftkit/core/options.hpp>
#include <raftkit/core/quorum.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace core {

// The randomised timeout, and when a leader was last heard.
class election_timer {
public:
    instant deadline() const noexcept {
        return deadline_ == never || leaderless_ != 0 ? deadline_ : deadline_ + first_delay_;
    }
    /// Extends the first timeout after a leader's message, even if that timeout is running.
    void delay_first_timeout(duration by) noexcept { first_delay_ = by; }
    void restart(instant now, const options& numbers, prng& random) noexcept {
        const u64 low = static_cast<u64>(numbers.election_timeout_min.ns);
        const u64 high = static_cast<u64>(numbers.election_timeout_max.ns);
        timeout_ = nanoseconds(static_cast<i64>(random.between(low, high)));
        timeout_ = timeout_ + (now < hesitates_until_
                                   ? nanoseconds(numbers.election_timeout_max.ns >> passed_)
                                   : deference(numbers));
        deadline_ = now + timeout_;
        hurries_ = 0;
    }
    // The leader was heard: the same timeout begins again. It is drawn anew when it runs out.
    void put_off(instant now) noexcept { deadline_ = now + timeout_; }
    /// Restarts the timeout as of `heard_at`, a time in the past, unless it already ends later.
    void put_off_if_later(instant heard_at) noexcept {
        deadline_ = std::max(deadline_, heard_at + timeout_);
    }
    void run_out(instant now) noexcept { deadline_ = now; }
    /// Ends this timeout after `wait`, because the leader has crashed or the node is starting.
    /// `again` more timeouts may be cut short. A node that hesitates leaves the election to others.
    void hurry(instant now, duration wait, u32 again) noexcept {
        if (now < hesitates_until_) return;
        if (hurries_ == 0) latest_ = deadline_;
        deadline_ = earliest(deadline_, std::max(now + wait, yields_until_));
        hurries_ = again;
    }
    u32 hurries() const noexcept { return hurries_; }
    /// Postpones a timeout that hurry() cuts short, so that another node can finish its election.
    void yield_until(instant end) noexcept {
        yields_until_ = end;
        if (hurries_ != 0) deadline_ = std::max(deadline_, std::min(end, latest_));
    }
    void on_peer_connected() noexcept { has_connected_ = true; }
    /// Records that this node has voted or has found a leader.
    void end_start() noexcept { is_starting_ = false; }
    /// Returns whether a peer has connected, and end_start() has not been called.
    bool may_start_early() const noexcept { return is_starting_ && has_connected_; }
    // The next timeout defers in full again.
    void leader_found(instant now, const options& numbers, prng& random) noexcept {
        end_start();
        yields_until_ = {};
        hurries_ = 0;
        if (std::exchange(leaderless_, 0) != 0 && numbers.priority != 100)
            restart(now, numbers, random);
    }
    // How much longer it waits, so that higher priorities campaign first. Longer timeouts break no
    // promise. It halves with each timeout and ends after three, for those others may be gone.
    duration deference(const options& numbers) const noexcept {
        if (leaderless_ >= 3) return {};
        return {numbers.election_timeout_max.ns / 100 * (100 - numbers.priority) >> leaderless_};
    }
    // For a minute others are to lead, if they can: timeouts are longer by the longest one, by half
    // as much after each that passes, and no longer after the third. Longer ones break no promise.
    void hesitate(instant now) noexcept {
        hesitates_until_ = now + minutes(1);
        passed_ = 0;
    }
    void passed() noexcept {
        if (++passed_ == 3) hesitates_until_ = {};
        leaderless_ += leaderless_ < 3;
    }
    // A machine that was suspended must not campaign before it could hear its leader again.
    bool overslept(instant now, const options& numbers) const noexcept {
        return deadline_ != never && now > deadline() + numbers.election_timeout_max;
    }

private:
    instant deadline_ = never;
    duration timeout_, first_delay_;
    instant hesitates_until_{};
    instant yields_until_{};
    instant latest_{};  // The deadline before hurry(), beyond which the node does not yield.
    bool is_starting_ = true, has_connected_ = false;
    u32 passed_ = 0;  // timeouts since it hesitates
    u32 hurries_ = 0;
    u32 leaderless_ = 0;  // timeouts since it heard a leader, up to 3
};

// Who answered what in one round. A voter's first answer counts; duplicates do not (scenario A13).
class ballots {
public:
    void clear() noexcept { count_ = 0; }
    void cast(node_id voter, bool granted) noexcept {
        for (u32 k = 0; k < count_; ++k) {
            if (cast_[k].voter == voter) return;
        }
        if (count_ < cast_.size()) cast_[count_++] = {voter, granted};
    }
    ballot of(node_id voter) const noexcept {
        for (u32 k = 0; k < count_; ++k) {
            if (cast_[k].voter == voter)
                return cast_[k].granted ? ballot::granted : ballot::refused;
        }
        return ballot::unknown;
    }
    vote_outcome outcome(const configuration& members) const noexcept {
        return tally(members, [this](node_id id) { return of(id); });
    }

private:
    struct entry {
        node_id voter;
        bool granted = false;
    };
    std::array<entry, peers_max> cast_{};
    u32 count_ = 0;
};

}  // namespace core

RAFTKIT_NAMESPACE_END
