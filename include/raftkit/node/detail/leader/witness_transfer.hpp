#pragma once
// Transfers leadership away from a witness. A witness is elected only when no other voter has the
// latest entries. It leads only until a quorum has those entries, which is the case once it has
// committed an entry of its own term.
//
// The previous leader may be shutting down, so another voter is preferred for one heartbeat
// interval. After a failed transfer the voters take turns, because a voter with all entries may
// still be unable to campaign, for example while it waits for a snapshot.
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
        last_target_ = {};
    }

    void advance() noexcept {
        if (!state_.is_witness) return;
        const core::status& now = state_.core->status();
        const bool due = now.serving_reads && !state_.closing;
        const instant latest = state_.now + state_.options.heartbeat_interval;
        any_voter_at_ = due ? earliest(any_voter_at_, latest) : never;
        if (!due || now.transfer_target) return;
        RAFTKIT_ASSERT(state_.leads());
        const node_id target = last_target_ ? next_voter(now) : up_to_date_voter(now);
        if ((target || state_.now >= any_voter_at_) && state_.core->transfer_to(target))
            last_target_ = state_.core->status().transfer_target;
    }

private:
    static bool is_live_voter(const core::peer_status& peer) noexcept {
        return peer.role == member_role::voter && peer.reachable && peer.active;
    }
    node_id up_to_date_voter(const core::status& now) const noexcept {
        node_id target;
        for (u32 i = 0; i < now.peer_count; ++i) {
            const core::peer_status& peer = now.peers[i];
            if (is_live_voter(peer) && peer.match == now.last && peer.id != previous_leader_)
                target = peer.id;
        }
        return target;
    }
    // Returns the live voter that follows `last_target_` in cyclic order, or 0.
    node_id next_voter(const core::status& now) const noexcept {
        u32 last = 0;
        while (last < now.peer_count && now.peers[last].id != last_target_) ++last;
        for (u32 step = 1; step <= now.peer_count; ++step) {
            const core::peer_status& peer = now.peers[(last + step) % now.peer_count];
            if (is_live_voter(peer)) return peer.id;
        }
        return {};
    }

    node_id previous_leader_;
    node_id last_target_;  // The target of the last transfer in this term, or 0.
    instant any_voter_at_ = never;
};

}  // namespace detail
RAFTKIT_NAMESPACE_END
