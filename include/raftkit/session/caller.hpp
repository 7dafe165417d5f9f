#pragma once
// Whom a client asks next, when, and what it may say in the end: for one request, over any
// protocol. It does no I/O and reads no clock.
//
//   next = begin(now);  while (!next.ended) { wait until next.at; ask next.member;
//                                             next = answered(error, now), or lost(now) }
//
//   not_leader with a name ─▶ that one, at once       busy ─▶ the same one, after a pause
//   another that can't serve ─▶ the next member, after a pause
//   lost, outcome_unknown ─▶ with a key the next member; without one it ends unknown

#include <algorithm>
#include <optional>
#include <utility>
#include <vector>

#include <raftkit/base/error.hpp>
#include <raftkit/base/prng.hpp>
#include <raftkit/core/types.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace client {

struct next {
    node_id member;
    instant at{};
    std::optional<outcome> ended{};  // then nobody is asked any more
};

class caller {
public:
    // `members`: the first is asked first. Requires: there is one. `keyed`: asking again does no
    // harm, as with a request key or for a read.
    caller(std::vector<node_id> members, instant deadline, bool keyed, u64 seed)
        : members_(std::move(members)), deadline_(deadline), keyed_(keyed), random_(seed) {
        RAFTKIT_ASSERT(!members_.empty());
    }

    next begin(instant now) const noexcept { return {members_[at_], now}; }
    // A member that could not be reached, so that nothing was sent, says `not_started`.
    next answered(error how, instant now);
    // It was sent, perhaps, and no answer came.
    next lost(instant now) { return answered({errc::outcome_unknown, 0, "caller: lost"}, now); }

private:
    static constexpr duration pause_min = milliseconds(10), pause_max = seconds(1);

    next end(outcome how) const noexcept { return {members_[at_], {}, how}; }
    // That a later try was refused says nothing of an earlier one.
    next give_up() const noexcept { return end(in_doubt_ ? outcome::unknown : outcome::not_done); }
    next follow(node_id leader, instant now);
    next after_pause(std::size_t members_further, instant now) noexcept;

    std::vector<node_id> members_;
    instant deadline_;
    bool keyed_, in_doubt_ = false;
    prng random_;
    std::size_t at_ = 0, hints_ = 0;
    duration pause_ = pause_min;
};

inline next caller::answered(error how, instant now) {
    switch (how.code) {
        case errc::ok:
        case errc::reply_lost: return end(outcome::done);
        // The table's word holds for every try.
        case errc::stale_session: return end(outcome::not_done);
        case errc::outcome_unknown:
            in_doubt_ = true;
            if (!keyed_ || how.detail == u64(errc::stale_session)) return give_up();
            return after_pause(how.detail == u64(errc::busy) ? 0 : 1, now);
        case errc::not_leader:
            return how.detail != 0 ? follow({how.detail}, now) : after_pause(1, now);
        case errc::busy: return after_pause(0, now);
        case errc::leader_changed:
        case errc::not_started:
        case errc::stopped:
        case errc::fenced:
        case errc::not_member:
        case errc::timed_out: return after_pause(1, now);
        default: return give_up();
    }
}

// Hints that go round in a circle are a failure like any other.
inline next caller::follow(node_id leader, instant now) {
    const auto known = std::find(members_.begin(), members_.end(), leader);
    const bool circles =
        leader == members_[at_] || ++hints_ > std::max<std::size_t>(members_.size(), 2);
    const bool too_many = known == members_.end() && members_.size() >= 2 * peers_max;
    if (circles || too_many) return after_pause(1, now);
    if (now >= deadline_) return give_up();
    at_ = static_cast<std::size_t>(known - members_.begin());
    if (at_ == members_.size()) members_.push_back(leader);
    return {leader, now};
}

// Between half of the pause and all of it, so that clients do not come back in step.
inline next caller::after_pause(std::size_t members_further, instant now) noexcept {
    if (now >= deadline_) return give_up();
    const auto longest =
        static_cast<u64>(std::exchange(pause_, std::min(pause_ * 2, pause_max)).ns);
    const instant then = now + duration{static_cast<i64>(random_.between(longest / 2, longest))};
    if (then >= deadline_) return give_up();
    hints_ = 0;
    at_ = (at_ + members_further) % members_.size();
    return {members_[at_], then};
}

}  // namespace client

RAFTKIT_NAMESPACE_END
