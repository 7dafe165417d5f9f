#pragma once
// The client's retry logic for one request. It chooses the member and the time for each attempt,
// and determines the final outcome. It does no I/O and reads no clock, so it works with any
// protocol.
//
//   next = begin(now);  while (!next.ended) { wait until next.at; send to next.member;
//                                             next = answered(error, now), or lost(now) }
//
//   Result of an attempt          Next step
//   not_leader with a leader id   try that leader immediately
//   busy                          try the same member after a pause
//   another temporary error       try the next member after a pause
//   no reply, or outcome_unknown  retry if the request is idempotent; otherwise report `unknown`

#include <algorithm>
#include <optional>
#include <utility>
#include <vector>

#include <raftkit/base/detail/errors/node.hpp>
#include <raftkit/base/error.hpp>
#include <raftkit/base/prng.hpp>
#include <raftkit/core/types.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace client {

/// The next step for a request: either an attempt or the final outcome.
struct next {
    node_id member;                  ///< The member to which the client should send the request.
    instant at{};                    ///< The time at which to send it.
    std::optional<outcome> ended{};  ///< If set, this is the final outcome and no attempt follows.
};

/// Schedules the attempts of one request. It is not thread-safe.
class caller {
public:
    /// `members` must not be empty, and its first element is tried first. Set `keyed` if a retry is
    /// harmless, as it is for a read or with a request id. `seed` seeds the jitter of the pauses.
    caller(std::vector<node_id> members, instant deadline, bool keyed, u64 seed)
        : members_(std::move(members)), deadline_(deadline), idempotent_(keyed), random_(seed) {
        RAFTKIT_ASSERT(!members_.empty());
    }

    /// Returns the first attempt.
    next begin(instant now) const noexcept { return {members_[current_], now}; }
    /// Reports the result of the last attempt, and returns the next step. If the member was
    /// unreachable and nothing was sent, pass an error with the code `not_started`.
    next answered(error how, instant now);
    /// Reports that the last attempt may have been sent but got no reply, and returns the next
    /// step.
    next lost(instant now) {
        return answered({errc::outcome_unknown, 0, detail::request_errors.no_answer}, now);
    }

private:
    static constexpr duration pause_min = milliseconds(10), pause_max = seconds(1);

    next finish(outcome how) const noexcept { return {members_[current_], {}, how}; }
    // Ends the request without success. If any attempt might have been executed, the outcome is
    // `unknown`, even if later attempts were rejected.
    next give_up() const noexcept {
        return finish(in_doubt_ ? outcome::unknown : outcome::not_done);
    }
    next follow_redirect(node_id leader, instant now);
    next retry_after_backoff(std::size_t members_to_skip, instant now) noexcept;

    std::vector<node_id> members_;
    instant deadline_;
    bool idempotent_, in_doubt_ = false;
    prng random_;
    std::size_t current_ = 0, redirects_ = 0;
    duration pause_ = pause_min;
};

inline next caller::answered(error how, instant now) {
    switch (how.code) {
        case errc::ok:
        case errc::reply_lost: return finish(outcome::done);
        // `stale_session` is the verdict of the deduplication table, so it proves that no earlier
        // attempt was executed either.
        case errc::stale_session: return finish(outcome::not_done);
        case errc::outcome_unknown:
            in_doubt_ = true;
            if (!idempotent_ || how.detail == u64(errc::stale_session)) return give_up();
            return retry_after_backoff(how.detail == u64(errc::busy) ? 0 : 1, now);
        case errc::not_leader:
            return how.detail != 0 ? follow_redirect({how.detail}, now)
                                   : retry_after_backoff(1, now);
        case errc::busy: return retry_after_backoff(0, now);
        case errc::leader_changed:
        case errc::not_started:
        case errc::stopped:
        case errc::fenced:
        case errc::not_member:
        case errc::timed_out: return retry_after_backoff(1, now);
        default: return give_up();
    }
}

// Follows a redirect to `leader`. Redirects that form a cycle are treated as a temporary failure.
inline next caller::follow_redirect(node_id leader, instant now) {
    const auto known = std::find(members_.begin(), members_.end(), leader);
    const bool is_cycle =
        leader == members_[current_] || ++redirects_ > std::max<std::size_t>(members_.size(), 2);
    const bool too_many = known == members_.end() && members_.size() >= 2 * peers_max;
    if (is_cycle || too_many) return retry_after_backoff(1, now);
    if (now >= deadline_) return give_up();
    current_ = static_cast<std::size_t>(known - members_.begin());
    if (current_ == members_.size()) members_.push_back(leader);
    return {leader, now};
}

// Schedules a retry with exponential backoff. The delay is random, between half of the pause and
// all of it, so that clients do not retry in lockstep.
inline next caller::retry_after_backoff(std::size_t members_to_skip, instant now) noexcept {
    if (now >= deadline_) return give_up();
    const auto longest =
        static_cast<u64>(std::exchange(pause_, std::min(pause_ * 2, pause_max)).ns);
    const instant then = now + duration{static_cast<i64>(random_.between(longest / 2, longest))};
    if (then >= deadline_) return give_up();
    redirects_ = 0;
    current_ = (current_ + members_to_skip) % members_.size();
    return {members_[current_], then};
}

}  // namespace client

RAFTKIT_NAMESPACE_END
