#pragma once
// Part of testing/sim/group.hpp, which includes it: disk wipes and exchanges, and the fault model
// of docs/guides/membership.md, which determines what a run may expect after them. Unlike the
// simulated operator, this code may read the checkers' state.
//
//   a quorum of intact voters is up    safety and liveness are checked
//   there is no such quorum            safety is checked, and a surviving voter must report
//   all founders were wiped and found  the first cluster's checkers no longer apply; the second
//   a second cluster                   cluster must not serve while the first one contacts it

#include <raftkit/testing/sim/group.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace testing {

// Returns true if the node still has the data directory that `listed`, its record in a
// configuration, identifies.
template <class Seat>
bool sim_group<Seat>::has_directory_of(const member& listed) {
    const Seat& node = seat(listed.id);
    if (node.lost()) return false;
    if (listed.incarnation == 0) return node.is_founder();
    return same_directory(listed.incarnation, node.incarnation());
}

// Returns true if the intact voters for which `counts` holds form a quorum of the committed
// configuration and of every later one that may still be committed. A voter is intact if it still
// has its listed data directory and is not recovering from corruption.
template <class Seat>
template <class Counts>
bool sim_group<Seat>::has_intact_quorum(Counts counts) {
    const auto is_majority = [&](const configuration& in, member_role member::*half) {
        u32 voters = 0, intact = 0;
        for (const member& each : in.members) {
            if (each.*half != member_role::voter) continue;
            ++voters;
            intact += has_directory_of(each) && !seat(each.id).weak() && counts(seat(each.id));
        }
        return intact * 2 > voters;
    };
    const auto has_quorum = [&](const configuration& in) {
        return is_majority(in, &member::role) && (!in.joint || is_majority(in, &member::old_role));
    };
    const configuration& committed = world_.check.members_now();
    return has_quorum(committed) && !raftkit::detail::some_of(seats_, [&](const auto& each) {
               const configuration& own = each->newest_members();
               return own.index > committed.index && !has_quorum(own);
           });
}

// Returns true if the witness `stateless` has compacted entries that every other running node
// lacks. Nodes for whose ids `counts` returns false are ignored.
template <class Seat>
template <class Counts>
bool sim_group<Seat>::lacks_state(node_id stateless, Counts counts) {
    const auto is_running_witness = [&](const auto& each) {
        return each->id() == stateless && each->up();
    };
    if (!raftkit::detail::some_of(seats_, is_running_witness)) return false;
    const index_t first = seat(stateless).node().status().first;
    return !raftkit::detail::some_of(seats_, [&](const auto& each) {
        return each->id() != stateless && each->up() && counts(each->id()) &&
               each->node().status().last.next() >= first;
    });
}

// Returns true if a quorum is running, not counting node `without`. A founder (a voter of the
// bootstrap configuration) that has not joined the cluster yet counts only if every founder is
// running and still has its bootstrap configuration.
template <class Seat>
bool sim_group<Seat>::quorum_is_up(node_id without) {
    // A witness serves no request, so a cluster that has no other voter is lost.
    const node_id stateless = world_.plan.machine.witness;
    if (stateless && core::is_only_voter(world_.check.members_now(), stateless)) return false;
    bool can_found = true;
    for (const node_id id : world_.founders) {
        const Seat& founder = seat(id);
        const bool gave_up = !founder.has_joined() && world_.check.of(id).durable.newcomer;
        can_found &= founder.up() && !founder.renewed() && !gave_up && founder.id() != without;
    }
    return has_intact_quorum([&](const Seat& node) {
        return node.id() != without && node.up() && (node.has_joined() || can_found);
    });
}

// Returns true if the run is allowed to wipe the node's disk. A quorum must remain, unless
// `beyond_model` is true. With start_rule::trusted, the operator also guarantees that a node on an
// empty disk has never voted. A founder (a bootstrap voter) is then wiped only after all other
// founders have met it, because they could not recognize the wipe otherwise.
template <class Seat>
bool sim_group<Seat>::may_wipe_disk(node_id who, bool beyond_model) {
    for (const node_id id : world_.founders) {
        const bool unknown =
            id != who && seat(id).is_founder() && !world_.check.of(id).durable.has_met(who);
        if (world_.plan.trusted_start && unknown && seat(who).is_founder()) return false;
    }
    return beyond_model || has_intact_quorum([who](const Seat& node) {
               return node.id() != who && node.has_joined();
           });
}

// Chooses the next node of a rolling replacement: the voter that has been wiped least often.
// Returns null while there is no leader or the previous replacement is still in progress.
template <class Seat>
Seat* sim_group<Seat>::next_to_wipe() {
    Seat* leader = reported_leader();
    if (leader == nullptr || !tasks_.empty()) return nullptr;
    Seat* next = nullptr;
    for (auto& each : seats_) {
        if (!leader->node().members()->votes(each->id())) continue;
        if (next == nullptr || each->wipes() < next->wipes()) next = each.get();
    }
    return next;
}

template <class Seat>
void sim_group<Seat>::perform(const fault::replace& what) {
    Seat* node = what.in_turn ? next_to_wipe() : &seat(id_of(what.whom));
    if (node == nullptr) return;
    if (!node->lost() && !may_wipe_disk(node->id(), world_.plan.exceeds_fault_model)) return;
    world_.exercised.add(coverage::feature::founder_wiped, node->is_founder());
    node->lose();
    if (what.early) renew(*node, true);
    begin_task({.who = node->id(), .replaces = true, .retires = what.retires});
}

template <class Seat>
void sim_group<Seat>::renew(Seat& node, bool old_options) {
    world_.exercised.add(coverage::feature::empty_disk_old_options,
                         old_options && world_.founds(node.id()));
    node.renew(old_options, world_.plan.heals ? start_rule::returns : start_rule::all);
    watch_removal(node.id(), node.wipes());
}

// Polls until the cluster has committed the removal of the member that used a lost data directory,
// and then notifies the checker. Until then, the checker still counts the entries that were
// acknowledged from that directory as durable.
template <class Seat>
void sim_group<Seat>::watch_removal(node_id who, u32 wipes) {
    if (quiet_ || seat(who).wipes() != wipes) return;
    const configuration& committed = world_.check.members_now();
    const member* listed = committed.find(who);
    if (!committed.joint && (listed == nullptr || has_directory_of(*listed)))
        return world_.check.forgotten(who);
    world_.time.after(milliseconds(100), 0, [this, who, wipes] { watch_removal(who, wipes); });
}

}  // namespace testing

RAFTKIT_NAMESPACE_END
