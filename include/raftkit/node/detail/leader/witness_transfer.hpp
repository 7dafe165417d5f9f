#pragma once
// Transfers leadership away from a witness. A witness is elected only when no other voter has the
// latest entries. It leads only until a quorum has those entries, which is the case once it has
// committed an entry of its own term.
//
// The previous leader may be shutting down, so another voter is preferred for one heartbeat
// interval.
//
// Invariant: a transfer starts only while this node leads and has committed an entry of its term.

#include <raftkit/node/detail/leader/leader_duty.hpp>

RAFTKIT_NAMESPACE_BEGIN
namespace detail {

class witness_transfer : public leader_duty {
public:
    explicit witness_transfer(const auto& context) noexcept : leader_duty(context.state) {}

    void on_role_change(const role_change& now) noexcept {
        if (now.leader && now.role != role_kind::leader) previous_leader_ = now.leader;
    }

    void advance() noexcept {
        if (!state_.is_witness) return;
        const core::status& now = state_.core->status();
        const bool due = now.serving_reads && !state_.closing;
        const instant latest = state_.now + state_.options.heartbeat_interval;
        any_voter_at_ = due ? earliest(any_voter_at_, latest) : never;
        if (!due) return;
        RAFTKIT_ASSERT(state_.leads());
        node_id target;
        for (u32 i = 0; i < now.peer_count; ++i) {
            const core::peer_status& peer = now.peers[i];
            const bool current = peer.role == member_role::voter && peer.reachable && peer.active &&
                                 peer.match == now.last;
            if (current && peer.id != previous_leader_) target = peer.id;
        }
        // The call fails harmlessly if a transfer is already running.
        if (target || state_.now >= any_voter_at_) (void)state_.core->transfer_to(target);
    }

private:
    node_id previous_leader_;
    instant any_voter_at_ = never;
};

}  // namespace detail
RAFTKIT_NAMESPACE_END
