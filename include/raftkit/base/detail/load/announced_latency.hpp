#pragma once
// Decides which commit latency a leader announces to its followers. An announcement goes to every
// peer, and makes followers repeat their open ReadIndex requests. Short latencies and small changes
// are therefore ignored, and the value changes at most once per second.

#include <algorithm>

#include <raftkit/base/instant.hpp>

RAFTKIT_NAMESPACE_BEGIN
namespace detail {

class announced_latency {
public:
    /// Returns the milliseconds to announce, given the current `latency`.
    u8 update(duration latency, instant now) noexcept {
        const i64 measured = std::min<i64>(latency.ns / 1'000'000, 255);
        const bool is_similar = measured <= value_ + short_ms && measured >= value_ * 2 / 3;
        if (is_similar || now < next_change_at_) return value_;
        next_change_at_ = now + seconds(1);
        value_ = static_cast<u8>(measured > short_ms ? measured : 0);
        return value_;
    }

private:
    // The limit of a follower's queue already holds about two commits of this duration.
    static constexpr i64 short_ms = 40;

    instant next_change_at_{};
    u8 value_ = 0;
};

}  // namespace detail
RAFTKIT_NAMESPACE_END
