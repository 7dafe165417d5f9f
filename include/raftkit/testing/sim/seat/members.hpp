#pragma once
// Part of testing/sim/seat.hpp, which includes it: checks on a node's membership changes,
// leadership transfers and votes.

#include <raftkit/testing/sim/seat.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace testing {

// Checks that a membership change leaves a quorum of responsive voters (I-19 in testing/README.md).
// The check uses the messages that the transport delivered, not the node's own view. Forced changes
// are exempt from the rule, but the simulation never forces a change.
inline void sim_seat::check_change(const node_status& now) {
    const configuration* list = node_->members();
    if (list == nullptr || std::exchange(list_at_, list->index) >= list->index) return;
    if (!list->joint || role_ != role_kind::leader || now.role != role_) return;
    u32 voters = 0, answering = 0;
    bool same = true;
    for (const member& each : list->members) {
        const bool votes = each.role == member_role::voter;
        const instant* heard = witness_->heard_at.find(each.id);
        same &= votes == (each.old_role == member_role::voter);
        voters += votes;
        answering +=
            votes &&
            (each.id == id_ ||
             (heard != nullptr && witness_->now - *heard <= plan_.options.election_timeout_min));
    }
    if (!same && answering <= voters / 2)
        in_->fail(id_,
                  "I-19 accepts a membership change that leaves no quorum of responsive voters");
}

// Counts a leadership transfer that happens after the faults have ended, and fails the run if there
// are too many (I-11 in testing/README.md). Leadership is allowed to pass through all members
// twice: once because members decline to lead, and once because of their priorities.
inline void sim_seat::count_transfer() {
    if (++in_->late_transfers > 2 * (in_->plan.voters + in_->plan.spares) + 2)
        in_->fail(id_, "I-11 leadership keeps being transferred");
}

// Checks that a node does not vote while the committed configuration lists another data directory
// for its id (I-20 in testing/README.md).
inline void sim_seat::check_vote(const message& sent) {
    const auto* answer = std::get_if<vote_reply>(&sent);
    const bool votes = std::holds_alternative<vote_request>(sent) || (answer && answer->granted);
    const configuration& agreed = in_->check.members_now();
    // A node that restarted on its previous disk is allowed to vote, because no quorum counts those
    // votes.
    if (directory_.remounted) return;
    if (votes && !is_founder() && agreed.votes(id_) &&
        !same_directory(agreed.find(id_)->incarnation, incarnation()))
        in_->fail(id_, "I-20 votes while its id still belongs to another data directory");
}

}  // namespace testing

RAFTKIT_NAMESPACE_END
