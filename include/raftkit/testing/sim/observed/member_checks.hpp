#pragma once
// Part of testing/sim/observed/member.hpp, which includes it: checks on a node's membership
// changes, leadership transfers, votes and feature level.

#include <raftkit/core/detail/history.hpp>
#include <raftkit/testing/sim/observed/member.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace testing {

// Checks that a membership change leaves a quorum of responsive voters (I-19 in testing/README.md).
// The check uses the messages that the transport delivered, not the node's own view. Forced changes
// are exempt from the rule, but the simulation never forces a change.
template <class Node>
void observed_member<Node>::check_change(const node_status& now) {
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
            votes && (each.id == id_ || (heard != nullptr &&
                                         witness_->now - *heard <= options_.election_timeout_min));
    }
    if (!same && answering <= voters / 2)
        in_->fail(id_,
                  "I-19 accepts a membership change that leaves no quorum of responsive voters");
}

// Counts a leadership transfer that happens after the faults have ended, and fails the run if there
// are too many (I-11 in testing/README.md). Leadership is allowed to pass through all members
// twice: once because members decline to lead, and once because of their priorities.
template <class Node>
void observed_member<Node>::count_transfer() {
    if (++in_->late_transfers > 2 * (in_->plan.voters + in_->plan.spares) + 2)
        in_->fail(id_, "I-11 leadership keeps being transferred");
}

// Checks that a node does not vote while the committed configuration lists another data directory
// for its id (I-20 in testing/README.md).
template <class Node>
void observed_member<Node>::check_vote(const message& sent) {
    if (raftkit::detail::claim_in(sent)) return;  // A history claim only looks like a PreVote.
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

// Checks that the feature level rises only when every member supports it, and never falls (I-17).
template <class Node>
void observed_member<Node>::check_level(const node_status& now) {
    const configuration* list = node_->members();
    if (list == nullptr) return;
    if (now.level > 1 && now.commit < in_->raised_at) {
        RAFTKIT_MARK(sim_level_raised);
        in_->raised_at = now.commit;
    }
    if (list->level == 1 && now.commit >= in_->raised_at)
        in_->fail(id_, "I-17 the feature level fell");
    const bool raises = std::exchange(level_, list->level) < list->level &&
                        role_ == role_kind::leader && now.role == role_;
    for (const member& each : list->members) {
        const core::about* theirs = witness_->programs.find(each.id);
        if (raises && each.id != id_ && (theirs == nullptr || theirs->level_max < list->level))
            in_->fail(id_, "I-17 raises the feature level without confirmed support from node " +
                               words(each.id));
    }
}

// Called when this node has answered the introduction of node `asker`. Records the answer if this
// node is a wiped bootstrap voter that is waiting to bootstrap the cluster again.
template <class Node>
void observed_member<Node>::record_answer_of_wiped_founder(node_id asker) {
    const configuration& own = directory_.members;
    const bool waits = directory_.renewed && directory_.has_list && !own.index &&
                       !own.members.empty() && !node_->status().leader;
    if (waits) in_->answered_by_wiped[asker] |= u64{1} << id_.value;
}

// Checks that a node on a replacement data directory starts voting only once a configuration in its
// own log lists that directory (I-20 in testing/README.md). The node may instead act as a bootstrap
// voter if no earlier directory with the same node id ever joined the cluster.
template <class Node>
void observed_member<Node>::check_joining(const node_status& now) {
    if (std::exchange(directory_.joined, now.joined) || !now.joined) return;
    const bool first = !std::exchange(ever_joined_, true);
    if (directory_.founder || in_->check.is_named_upto(now.last, id_, incarnation())) return;
    u64 founders = 0;
    for (const node_id each : in_->founders) founders |= u64{1} << each.value;
    const bool all_wiped = (in_->answered_by_wiped[id_] | u64{1} << id_.value) == founders;
    const index_t start = in_->plan.from_backup ? foreign_state::position.index : index_t{};
    // A leader that never met the earlier directory names this one, and its peers then register it.
    const bool may_found =
        in_->check.committed() == start || in_->check.was_named_as_voter(id_, incarnation());
    if (first && may_found && directory_.has_list) {
        directory_.founder = true;
    } else if (all_wiped && directory_.has_list && !in_->plan.founds_on_request) {
        in_->found_second_cluster(id_);
    } else {
        in_->fail(id_, "I-20 may vote although its log does not name its data directory");
    }
}

}  // namespace testing

RAFTKIT_NAMESPACE_END
