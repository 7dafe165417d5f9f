#pragma once
// Transfers leadership away from a witness. A witness is elected only when no other voter has the
// latest entries. It leads only until a quorum has those entries, which is the case once it has
// committed an entry of its own term. A diverged replica is treated like a witness.
//
// The previous leader may be shutting down, so the witness waits for up to one heartbeat interval
// for another working voter to store all entries.
//
// Invariant: a transfer starts only while this node leads and has committed an entry of its term.

#include <raftkit/node/detail/leader/leader_duty.hpp>

RAFTKIT_NAMESPACE_BEGIN
namespace detail {

class witness_transfer : public leader_duty {
public:
    explicit witness_transfer(const auto& context) noexcept : leader_duty(context.state) {}

    void advance() noexcept {
        if (!state_.only_votes()) return;
        const core::status& now = state_.core->status();
        const bool due = now.serving_reads && !state_.closing;
        const instant latest = state_.now + state_.options.heartbeat_interval;
        any_voter_at_ = due ? earliest(any_voter_at_, latest) : never;
        if (!due || now.transfer_target) return;
        RAFTKIT_ASSERT(state_.leads());
        const auto is_acceptable = [&](const successor& voter) {
            return state_.now >= any_voter_at_ || (voter.health > fitness::backlogged &&
                                                   voter.stored == now.last && !voter.led_last);
        };
        const auto reason =
            state_.is_witness ? core::transfer_reason::witness : core::transfer_reason::diverged;
        if (const node_id target = state_.succession.choose(reason, is_acceptable).id)
            (void)state_.succession.transfer(reason, target);
    }

private:
    instant any_voter_at_ = never;
};

}  // namespace detail
RAFTKIT_NAMESPACE_END
