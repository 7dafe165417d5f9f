#pragma once
// Delays a due save according to the member's position in the configuration. All members apply the
// same entries, so their triggers would otherwise fire together, and a quorum would pause at once.
//
// Invariant: a save that stays due is delayed by at most twice the window.

#include <algorithm>

#include <raftkit/concepts/policies.hpp>

RAFTKIT_NAMESPACE_BEGIN
namespace detail {

class save_turn {
public:
    /// Returns true if a due save may start. Member k of n waits for k/n of `window`, or until its
    /// new entries have grown by k/n of a half. The wait starts over after a peer's slow capture.
    /// Requires: `since.member_count` is not 0.
    constexpr bool has_come(const growth& since, instant now, duration window) noexcept {
        if (latest_ == never || since.snapshot.index != after_) {
            after_ = since.snapshot.index;
            latest_ = now + window * 2;
            start_wait(since, now, window);
        }
        if (since.peer_capturing) {
            start_wait(since, now + recheck_interval, window);
        } else if (since.bytes > bytes_max_) {
            at_ = earliest(at_, now);
        }
        is_waiting_ = now < at_;
        return !is_waiting_;
    }
    constexpr instant wake_at() const noexcept { return is_waiting_ ? at_ : never; }

private:
    static constexpr duration recheck_interval = milliseconds(100);

    constexpr void start_wait(const growth& since, instant from, duration window) noexcept {
        at_ = earliest(from + window / since.member_count * since.member_rank, latest_);
        bytes_max_ = since.bytes + since.bytes / 2 / since.member_count * since.member_rank;
    }

    index_t after_;  // The index of the snapshot that the delayed save will follow.
    instant at_, latest_ = never;
    u64 bytes_max_ = 0;
    bool is_waiting_ = false;
};

}  // namespace detail
RAFTKIT_NAMESPACE_END
