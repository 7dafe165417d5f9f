#pragma once
// Tracks the attempts that a follower has forwarded to its leader without an answer, and decides
// when each one counts as lost. A limit on their bytes bounds the memory of both nodes, and the
// time that a heartbeat's reply waits behind forwarded commands.

#include <utility>

#include <raftkit/core/note.hpp>
#include <raftkit/node/detail/requests/response_timer.hpp>

RAFTKIT_NAMESPACE_BEGIN
namespace detail {

class forwarding_window {
public:
    /// The attempts of one request with the current leader.
    struct attempts {
        bool any() const noexcept { return timeout.ns != 0; }
        bool has_timed_out() const noexcept { return back_off > 1; }
        bool is_unanswered() const noexcept { return bytes != 0; }

        instant first_at{};
        duration timeout{};  // The wait for the leader's reply, which doubles with each attempt.
        u64 position = 0;    // The position of the latest attempt among those of all requests.
        u32 bytes = 0;       // The size of the attempt that is in the window.
        u8 back_off = 1;     // The factor for the transfer time of large attempts.
    };

    bool empty() const noexcept { return bytes_ == 0; }
    bool has_large_attempt() const noexcept { return large_bytes_ != 0; }
    /// Returns false if an attempt of `bytes` must wait. An attempt that is larger than the window
    /// travels alone.
    bool has_space(u64 bytes) const noexcept { return empty() || bytes_ + bytes <= bytes_max; }

    /// Adds an attempt, and returns the time of its retry. Requires has_space().
    instant add(attempts& of, u64 bytes, instant now, const core::options& options) noexcept {
        if (!of.any()) of.first_at = now;
        of.timeout =
            std::clamp(of.timeout * 2, responses_.timeout(options), options.election_timeout_max);
        occupy(of, bytes);
        return now + of.timeout + transfer_time(options) * of.back_off;
    }
    /// Adds a small first attempt that travels with the first attempt `head`, and has its timeout.
    attempts add_to_range(attempts head, u64 bytes) noexcept {
        occupy(head, bytes);
        return head;
    }
    void remove(attempts& of) noexcept {
        RAFTKIT_ASSERT(of.bytes <= bytes_);
        if (is_large_payload(of.bytes)) large_bytes_ -= of.bytes;
        bytes_ -= std::exchange(of.bytes, 0);
    }
    /// Removes an attempt that may have been too slow, and allows the next one more time.
    void remove_for_retry(attempts& of) noexcept {
        if (of.is_unanswered() && of.back_off < 8) of.back_off *= 2;
        remove(of);
    }

    /// Records that the leader has decided the request with this `number`.
    void on_decided(u64 number, const attempts& of, instant now,
                    const core::options& options) noexcept {
        responses_.add_sample(now - of.first_at, options);
        last_answered_ = number;
        last_answered_at_ = now;
    }
    /// Returns the earliest time at which the request with this `number` may be retried. The leader
    /// answers in order. While earlier requests are still being answered, a later one is waiting in
    /// a queue and is not lost, so its timeout starts again with each response.
    instant queued_until(u64 number, const attempts& of,
                         const core::options& options) const noexcept {
        if (!of.is_unanswered()) return {};
        const instant excused =
            earliest(excused_until_, of.first_at + options.election_timeout_max);
        if (number <= last_answered_) return excused;
        const duration timeout = std::max(of.timeout, responses_.timeout(options));
        return std::max(last_answered_at_ + timeout, excused);
    }
    /// Lets no attempt time out before `until`, unless it began an election timeout ago.
    void excuse_until(instant until) noexcept { excused_until_ = std::max(excused_until_, until); }
    void on_new_leader() noexcept {
        responses_ = {};
        last_answered_ = ~u64{0};
    }

private:
    static constexpr u64 bytes_max = 4U << 20;

    void occupy(attempts& of, u64 bytes) noexcept {
        of.position = ++added_;
        of.bytes = static_cast<u32>(bytes);
        bytes_ += bytes;
        if (is_large_payload(bytes)) large_bytes_ += bytes;
    }
    // Returns the time to allow for the large attempts on a slow link. The response times of small
    // commands do not predict it, and an early retry would add a second copy to the link and log.
    duration transfer_time(const core::options& options) const noexcept {
        constexpr i64 kib_per_timeout = 512;
        return options.election_timeout_min / kib_per_timeout *
               static_cast<i64>(large_bytes_ >> 10);
    }

    u64 bytes_ = 0, large_bytes_ = 0, added_ = 0;
    response_timer responses_;
    u64 last_answered_ = ~u64{0};
    instant last_answered_at_{}, excused_until_{};
};

}  // namespace detail
RAFTKIT_NAMESPACE_END
