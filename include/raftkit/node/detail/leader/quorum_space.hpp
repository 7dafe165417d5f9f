#pragma once
// Makes a leader reject ordinary commands while too few voters have space for them. A leader with a
// larger disk would otherwise fill the margin that its followers keep for commands that free space.
// The followers of a full leader trust it to send only those, and save without delay if it waits.
//
// Invariant: only voters that are connected and announce a full disk can cause a rejection.

#include <raftkit/core/quorum.hpp>
#include <raftkit/node/detail/leader/leader_duty.hpp>

RAFTKIT_NAMESPACE_BEGIN
namespace detail {

class quorum_space : public leader_duty {
public:
    explicit quorum_space(const auto& context) noexcept : leader_duty(context.state) {}

    void advance() noexcept {
        if (!may_have_full_peer_) return;
        state_.space.set_quorum_full(state_.leads() && !has_quorum(false) && has_quorum(true));
        const core::about* const leader = state_.core->announcement_of(state_.core->leader());
        state_.space.set_leader(
            {leader != nullptr && leader->is_full, leader != nullptr && leader->awaits_space});
    }
    void announce(core::about& own) const noexcept {
        own.is_full = state_.space.is_outgrown() || state_.space.is_quorum_full();
        own.awaits_space = state_.leads() && state_.space.has_just_rejected();
    }
    void on_announcement(node_id /*peer*/, const core::about& announced) noexcept {
        may_have_full_peer_ |= announced.is_full || announced.awaits_space;
    }

private:
    bool has_quorum(bool counts_full_voters) const noexcept {
        const core::status& now = state_.core->status();
        const auto ballot_of = [&](node_id voter) {
            const core::about* const announced = state_.core->announcement_of(voter);
            bool stores = counts_full_voters || announced == nullptr || !announced->is_full;
            for (u32 i = 0; i < now.peer_count; ++i)
                stores &= now.peers[i].id != voter || now.peers[i].reachable;
            return stores ? core::ballot::granted : core::ballot::refused;
        };
        return core::tally(state_.core->members(), ballot_of) == core::vote_outcome::won;
    }

    bool may_have_full_peer_ = false;  // A cluster that has never been full skips the tallies.
};

}  // namespace detail
RAFTKIT_NAMESPACE_END
