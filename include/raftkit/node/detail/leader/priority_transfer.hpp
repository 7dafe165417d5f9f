#pragma once
// Transfers leadership to a voter with a higher priority, once that voter has kept up for ten
// election timeouts. If leadership soon comes back, the pause before the next transfer doubles.
//
// Invariant: the target of a transfer is another voter, whose priority is higher than this node's.

#include <raftkit/node/detail/leader/leader_duty.hpp>

RAFTKIT_NAMESPACE_BEGIN
namespace detail {

class priority_transfer : public leader_duty {
public:
    explicit priority_transfer(const auto& context) noexcept : leader_duty(context.state) {}

    void advance() noexcept {
        if (state_.options.priority >= 100 || state_.now < next_check_) return;
        next_check_ = state_.now + state_.options.heartbeat_interval;
        const core::status& now = state_.core->status();
        const node_id best = now.serving_reads && !state_.closing ? best_voter() : node_id{};
        RAFTKIT_ASSERT(best != state_.self.self);
        previous_commit_ = now.commit;
        if (std::exchange(candidate_, best) != best) candidate_since_ = state_.now;
        const bool steady =
            state_.now - candidate_since_ >= state_.options.election_timeout_min * 10;
        if (!best || !steady || state_.now < retry_at_ || !state_.succession.transfer(reason, best))
            return;
        const bool came_back_soon = state_.now - retry_at_ < pause_;
        pause_ = came_back_soon ? std::min(pause_ * 2, minutes(24 * 60)) : minutes(1);
        retry_at_ = state_.now + pause_;
    }

private:
    static constexpr auto reason = core::transfer_reason::priority;

    // Returns the up-to-date voter with the highest priority above this node's, or 0. Under load no
    // follower has the whole log, so a voter counts as up to date if it has reached the commit
    // index of the previous check.
    node_id best_voter() const noexcept {
        const auto priority = [this](const successor& voter) {
            const bool is_higher = voter.priority > state_.options.priority;
            return is_higher && voter.stored >= previous_commit_ ? voter.priority : 0;
        };
        return state_.succession.choose(reason, priority).id;
    }

    instant next_check_{}, candidate_since_{}, retry_at_{};
    node_id candidate_;
    index_t previous_commit_;
    duration pause_{};
};

}  // namespace detail
RAFTKIT_NAMESPACE_END
