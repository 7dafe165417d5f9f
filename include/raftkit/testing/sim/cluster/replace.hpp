#pragma once
// Bodies of testing/sim/cluster.hpp: what an operator does about a node whose disk is gone.
// Included by it.
//
//   it is removed ─▶ the removal is committed ─▶ another one begins on an empty disk, a learner
//                 ─▶ every voter has the removal ─▶ a voter
//
// A step at a time, asked again until it is done, for leaders and answers get lost as well. Who has
// not heard of the removal refuses the new one, and could not follow it if it led. In a
// plan that heals, from level 2 on, the operator only looks on while the leaders take these steps.

#include <raftkit/testing/sim/cluster.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace testing {

inline void cluster::perform(const fault::replace& what) {
    sim_seat& at = seat(id_of(what.whom));
    for (const replacement& each : replacing_) {
        if (each.who == at.id()) return;  // none twice
    }
    const bool lost = at.lost();
    if (!lost && !may_lose(at.id())) return;
    at.lose();
    const configuration& agreed = world_.check.members_now();
    const bool by_itself = world_.plan.heals && agreed.level > 1 && !agreed.joint;
    if (by_itself || what.early) at.renew(true, by_itself ? start_rule::returns : start_rule::all);
    replacing_.push_back({at.id(), false, {}, by_itself});
    attend(at.id());
}

inline void cluster::attend(node_id who) {
    const auto mine = std::find_if(replacing_.begin(), replacing_.end(),
                                   [who](const replacement& each) { return each.who == who; });
    if (quiet_ || mine == replacing_.end()) return;
    if (carry_on(*mine)) {
        replacing_.erase(mine);
        return;
    }
    world_.time.after(milliseconds(50), 0, [this, who] { attend(who); });
}

// True when it is done.
inline bool cluster::carry_on(replacement& mine) {
    sim_seat& at = seat(mine.who);
    const configuration& agreed = world_.check.members_now();
    const member* place = agreed.find(mine.who);
    if (mine.by_itself) {
        const bool ours = place != nullptr && same_directory(place->incarnation, at.incarnation());
        if ((place == nullptr || ours) && !std::exchange(mine.removed, true))
            world_.check.forgotten(mine.who);
        const bool back = ours && !agreed.joint && place->role == member_role::voter;
        if (back) RAFTKIT_MARK(sim_healed);
        return back;
    }
    if (!mine.removed && !agreed.joint && place == nullptr) {
        mine.removed = true;
        mine.removed_by = world_.check.committed();
        // Who began early goes by a list that is over.
        if (!at.lost()) at.lose();
        at.renew(false);
        world_.check.forgotten(mine.who);
    }
    const bool voter = place != nullptr && place->role == member_role::voter;
    if (mine.removed && !agreed.joint && voter) {
        RAFTKIT_MARK(sim_replaced);
        return true;
    }
    sim_seat* leader = seat_of({0, true});
    if (leader == nullptr || !leader->leads()) return false;
    const configuration* newest = leader->node().members();
    if (newest == nullptr || newest->votes(mine.who) == mine.removed) return false;  // on its way
    if (newest->find(mine.who) != nullptr && mine.removed && !all_know(mine)) return false;
    perform(fault::change{{0, true}, static_cast<u32>(mine.who.value - 1), true, false});
    return false;
}

// Some learner for some member.
inline void cluster::replace_member(prng& dice) {
    sim_seat* at = seat_of({0, true});
    if (!world_.faults || at == nullptr || at->node().members() == nullptr) return;
    const std::vector<member>& all = at->node().members()->members;
    for (const member& each : all) {
        if (each.role != member_role::learner || seat(each.id).lost()) continue;
        replacements_.push_back(request<asked_replacement>(*at));
        asked_replacement& mine = *replacements_.back();
        mine.gone = all[dice.below(all.size())].id;
        mine.fresh = each.id;
        mine.deadline = at->clock() + drawn(dice, milliseconds(50), seconds(2));
        at->node().replace_member(mine);
        return at->nudge();
    }
}

inline void cluster::ended(asked_replacement& mine, error why, byte_span) {
    if (!why && !seat(mine.at).disk().crashed()) RAFTKIT_MARK(sim_member_replaced);
}

inline bool cluster::all_know(const replacement& mine) {
    for (const member& each : world_.check.members_now().members) {
        if (each.role != member_role::voter || seat(each.id).lost()) continue;
        if (!world_.faults && !seat(each.id).up()) continue;  // it never comes back
        const auto& seen = world_.check.of(each.id).seen;
        if (!seen || seen->commit < mine.removed_by) return false;
    }
    return true;
}

}  // namespace testing

RAFTKIT_NAMESPACE_END
