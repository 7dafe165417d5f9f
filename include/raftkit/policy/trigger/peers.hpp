#pragma once
// Triggers that look at the other members. Only a leader knows them, so these hold back a leader
// alone; every follower has a log of its own to bound and saves as its part says. What they hold
// back is bounded in time or in bytes: a peer that never gets well must not fill the leader's disk.

#include <raftkit/base/detail/errors/options.hpp>
#include <raftkit/base/result.hpp>
#include <raftkit/concepts/policies.hpp>
#include <raftkit/policy/detail/parts.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace trigger {

// Not while a peer has almost caught up: the save would let go the very entries that it still
// reads, and a whole snapshot would have to be sent for the sake of some more of them. A peer that
// lacks no more than `in_step` is in step, one that lacks more than `behind_max` is better off with
// a snapshot.
template <snapshot_trigger Part>
struct unless_catching_up {
    Part part{};
    u64 in_step = 1'000, behind_max = 100'000;  // entries
    duration patience = minutes(1);
    instant until = never;  // state: of what is held back
    bool held = false;      // state: something was due, but a peer needs the log

    result<void> validate() const noexcept {
        if (patience.ns < 0) return detail::option_errors.catching_up_patience.with(patience);
        if (in_step > behind_max)
            return detail::option_errors.catching_up_in_step.with(in_step, behind_max);
        return detail::validate_all(part);
    }
    constexpr bool catching_up(const growth& since) const noexcept {
        if (!since.leading || since.slowest_match >= since.last) return false;
        const u64 behind = since.last.value - since.slowest_match.value;
        return behind > in_step && behind <= behind_max;
    }
    trigger_verdict due(const growth& since, instant now) noexcept {
        const trigger_verdict wanted = part.due(since, now);
        if (!wanted || since.closing || !catching_up(since)) {
            until = never;
            held = false;
            return wanted;
        }
        if (until == never) until = now + patience;
        held = now < until;
        return held ? trigger_verdict{} : wanted;
    }
    instant wake_at(const growth& since) const noexcept {
        return earliest(held ? until : never, detail::least_wake(since, part));
    }
};

// Who saves by itself. Everyone has to bound the log of its own, but a leader may leave that for
// later while others can give out snapshots: `followers` spares it while one of them is well,
// `learner` while a learner is. Where nobody is, and at `bytes_max` of log, it saves like all.
enum class saver : u8 { any, followers, learner };

template <snapshot_trigger Part>
struct saved_by {
    Part part{};
    saver who = saver::followers;
    u64 bytes_max = u64{4} << 30;

    result<void> validate() const noexcept { return detail::validate_all(part); }
    constexpr bool spared(const growth& since) const noexcept {
        if (!since.leading || since.closing || since.bytes >= bytes_max) return false;
        if (who == saver::learner) return since.learner_healthy;
        return who == saver::followers && (since.follower_healthy || since.learner_healthy);
    }
    trigger_verdict due(const growth& since, instant now) noexcept {
        const trigger_verdict wanted = part.due(since, now);
        return spared(since) ? trigger_verdict{} : wanted;
    }
    instant wake_at(const growth& since) const noexcept { return detail::least_wake(since, part); }
};

}  // namespace trigger

RAFTKIT_NAMESPACE_END
