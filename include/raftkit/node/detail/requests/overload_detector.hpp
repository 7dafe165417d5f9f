#pragma once
// Predicts whether a proposal would wait beyond its deadline behind the leader's backlog of
// uncommitted entries. Rejecting such a proposal keeps its outcome certain, and leaves the link to
// the proposals that can still succeed.
//
// The commit rate shows the cluster's capacity only while entries are queueing. The detector
// therefore works in rounds. A round ends when the backlog that existed at its start has been
// committed. The cluster is overloaded if one round needs several commits that are well apart in
// time. A stalled disk, an election or one large entry causes a single long wait, and a long round
// trip or a burst on a fast link causes a short round, so none of them counts.
//
// Invariant: nothing is rejected unless an overload was observed in the current term. Event loop
// only.

#include <raftkit/base/detail/errors/node.hpp>
#include <raftkit/node/detail/driver/node_state.hpp>

RAFTKIT_NAMESPACE_BEGIN
namespace detail {

/// The error of a proposal that the leader could not commit before its deadline.
inline constexpr error overload_error{errc::busy, 0, request_errors.overloaded,
                                      u64(errc::timed_out)};

class overload_detector {
public:
    explicit overload_detector(const node_state& state) noexcept : state_(state) {}

    /// Records that this leader has committed `bytes` of entries and passed them to the applier.
    void on_committed(u64 bytes) noexcept {
        const u64 backlog = state_.core->uncommitted_bytes();
        if (std::exchange(term_, state_.core->term()) != term_) {
            capacity_ = previous_ = {};
            return begin_round(backlog);
        }
        // Entries that are committed together arrive in several calls, all with the final backlog.
        if (state_.now == round_began_at_) return begin_round(backlog);
        round_ = {round_.bytes + bytes, state_.now - round_began_at_};
        if (round_.bytes >= round_backlog_) return end_round(backlog);
        if (state_.now - last_step_at_ < state_.options.election_timeout_min / 4) return;
        last_step_at_ = state_.now;
        if (++steps_ < 2) return;
        capacity_ = {previous_.bytes + round_.bytes, previous_.time + round_.time};
        keep_capacity();
    }

    /// Returns false if admits() accepts every proposal.
    bool is_overloaded() const noexcept { return capacity_.bytes != 0; }
    /// Returns true if a proposal of `bytes` is expected to commit before `deadline`.
    bool admits(u64 bytes, instant deadline) noexcept {
        return !is_overloaded() || admits_under_overload(bytes, deadline);
    }

private:
    // A smaller backlog never causes a rejection, and a smaller round says nothing about bandwidth.
    static constexpr u64 significant_bytes = 64U << 10;

    struct throughput {
        u64 bytes = 0;
        duration time;
    };

    [[gnu::noinline]] bool admits_under_overload(u64 bytes, instant deadline) noexcept {
        const u64 backlog = state_.core->uncommitted_bytes();
        const bool expired = backlog < significant_bytes && state_.now > capacity_expires_at_;
        if (expired || !state_.leads() || state_.core->term() != term_) {
            capacity_ = previous_ = {};
            return true;
        }
        if (backlog == 0) begin_round(bytes);
        if (backlog < significant_bytes || deadline == never) return true;
        // A quarter of the remaining time is the margin for the error of the prediction.
        const duration usable = (deadline - state_.now) / 4 * 3;
        const u64 ns_per_byte = static_cast<u64>(capacity_.time.ns) / capacity_.bytes + 1;
        if (backlog + bytes <= static_cast<u64>(usable.ns) / ns_per_byte) return true;
        keep_capacity();
        return false;
    }

    void begin_round(u64 backlog) noexcept {
        round_ = {};
        round_backlog_ = backlog;
        round_began_at_ = last_step_at_ = state_.now;
        steps_ = 0;
    }

    // While proposals are being rejected, each round replaces the estimate, which thus rises as
    // soon as the link recovers.
    void end_round(u64 backlog) noexcept {
        if (steps_ >= 2) keep_capacity();
        if (state_.now > capacity_expires_at_) {
            capacity_ = previous_ = {};
        } else if (capacity_.bytes != 0 && round_backlog_ != 0 &&
                   round_.bytes >= significant_bytes) {
            capacity_ = previous_ = round_;
        }
        begin_round(backlog);
    }

    void keep_capacity() noexcept {
        capacity_expires_at_ = state_.now + state_.options.election_timeout_min;
    }

    const node_state& state_;
    throughput capacity_;  // The estimated capacity. It has 0 bytes unless there is an overload.
    throughput round_, previous_;
    u64 round_backlog_ = 0;
    // A step is a commit that does not end the round and comes well after the previous step.
    u32 steps_ = 0;
    instant round_began_at_{}, last_step_at_{}, capacity_expires_at_{};
    term_t term_;
};

}  // namespace detail
RAFTKIT_NAMESPACE_END
