#pragma once
// Takes one node out of the cluster and back in, while clients send commands and other faults
// happen. The node keeps its id, so custom components see no ids beyond those of the first start.
//
//   voter ─▶ removed (and possibly wiped) ─▶ learner ─▶ voter

#include <deque>
#include <string>

#include <raftkit/testing/simulation/member.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace testing::simulated {

template <class Node>
class membership_cycle {
public:
    using member = cluster_member<Node>;

    membership_cycle(shared& in, std::deque<member>& members) noexcept
        : shared_(in), members_(members) {}

    bool running() const noexcept { return subject_ != nullptr; }
    /// Starts a cycle for `subject`, unless one is running.
    void start(member& subject, bool wipes) noexcept {
        if (running()) return;
        subject_ = &subject;
        wipes_ = wipes;
        goal_ = member_role::none;
    }
    /// Describes the change that the cycle is waiting for. Requires: running().
    std::string goal_text() const {
        return subject_->name() + (goal_ == member_role::none      ? " is removed"
                                   : goal_ == member_role::learner ? " is added as a learner"
                                                                   : " is promoted to voter");
    }
    /// Requests the next change from every node that considers itself the leader. Call it
    /// repeatedly, because a fault can interrupt any request.
    void advance() {
        if (!running() || shared_.time.now() < paused_until_) return;
        if (wipes_ && goal_ == member_role::learner) subject_->start();
        for (member& each : members_) {
            if (!each.leads()) continue;
            const configuration& latest = *each.members();
            // A deposed leader may hold a configuration from before the previous change.
            if (latest.joint || latest.index > each.status().commit || latest.index < changed_at_)
                continue;
            const raftkit::member* listed = latest.find(subject_->id());
            if ((listed != nullptr ? listed->role : member_role::none) == goal_)
                return on_committed(latest.index);
            configuration next = latest;
            std::erase_if(next.members, [&](const auto& old) { return old.id == subject_->id(); });
            if (goal_ != member_role::none) {
                next.members.push_back(listed != nullptr ? *listed : raftkit::member{});
                next.members.back().id = subject_->id();
                next.members.back().role = goal_;
            }
            each.change_members(std::move(next));
        }
    }

private:
    void on_committed(index_t at) {
        changed_at_ = at;
        ++shared_.log.counts.membership_changes;
        shared_.log.event(subject_->id(), lane_row::membership, "member", goal_text());
        paused_until_ =
            shared_.time.now() + drawn(shared_.dice, {}, shared_.options.node.election_timeout_min);
        if (goal_ == member_role::none && wipes_)
            paused_until_ = std::max(paused_until_, subject_->wipe());
        if (goal_ == member_role::voter) subject_ = nullptr;
        goal_ = goal_ == member_role::none ? member_role::learner : member_role::voter;
    }

    shared& shared_;
    std::deque<member>& members_;
    member* subject_ = nullptr;
    member_role goal_ = member_role::none;
    bool wipes_ = false;
    index_t changed_at_;  // the configuration in which the previous change was seen as committed
    instant paused_until_{};
};

}  // namespace testing::simulated

RAFTKIT_NAMESPACE_END
