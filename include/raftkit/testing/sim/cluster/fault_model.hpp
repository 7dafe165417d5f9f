#pragma once
// Part of testing/sim/cluster.hpp, which includes it: disk wipes and exchanges, and the fault model
// of docs/guides/membership.md, which determines what a run may expect after them. Unlike the
// simulated operator, this code may read the checkers' state.
//
//   a quorum of intact voters is up    safety and liveness are checked
//   there is no such quorum            safety is checked, and a surviving voter must report
//   all founders were wiped and found  the first cluster's checkers no longer apply; the second
//   a second cluster                   cluster must stop when a member of the first contacts it

#include <raftkit/testing/sim/cluster.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace testing {

// Returns true if the node still has the data directory that `listed`, its record in a
// configuration, identifies.
inline bool cluster::has_directory_of(const member& listed) {
    const sim_seat& node = seat(listed.id);
    if (node.lost()) return false;
    if (listed.incarnation == 0) return node.is_founder();
    return same_directory(listed.incarnation, node.incarnation());
}

// Returns true if the intact voters for which `counts` holds form a quorum of the committed
// configuration and of every later one that may still be committed. A voter is intact if it still
// has its listed data directory and is not recovering from corruption.
template <class Counts>
bool cluster::has_intact_quorum(Counts counts) {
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

// Returns true if a quorum is running, not counting node `without`. A founder (a voter of the
// bootstrap configuration) that has not joined the cluster yet counts only if every founder is
// running and still has its bootstrap configuration.
inline bool cluster::quorum_is_up(node_id without) {
    bool can_found = true;
    for (u64 id = 1; id <= world_.plan.voters; ++id) {
        const sim_seat& founder = seat({id});
        const bool gave_up = !founder.has_joined() && world_.check.of({id}).durable.newcomer;
        can_found &= founder.up() && !founder.renewed() && !gave_up && founder.id() != without;
    }
    return has_intact_quorum([&](const sim_seat& node) {
        return node.id() != without && node.up() && (node.has_joined() || can_found);
    });
}

// Returns true if the run is allowed to wipe the node's disk. A quorum must remain, unless
// `beyond_model` is true. With start_rule::trusted, the operator also guarantees that a node on an
// empty disk has never voted. A founder (a bootstrap voter) is then wiped only after all other
// founders have met it, because they could not recognize the wipe otherwise.
inline bool cluster::may_wipe_disk(node_id who, bool beyond_model) {
    for (u64 id = 1; world_.plan.trusted_start && id <= world_.plan.voters; ++id) {
        const bool unknown = node_id{id} != who && seat({id}).is_founder() &&
                             !world_.check.of({id}).durable.has_met(who);
        if (unknown && seat(who).is_founder()) return false;
    }
    return beyond_model || has_intact_quorum([who](const sim_seat& node) {
               return node.id() != who && node.has_joined();
           });
}

// Chooses the next node of a rolling replacement: the voter that has been wiped least often.
// Returns null while there is no leader or the previous replacement is still in progress.
inline sim_seat* cluster::next_to_wipe() {
    sim_seat* leader = reported_leader();
    if (leader == nullptr || !tasks_.empty()) return nullptr;
    sim_seat* next = nullptr;
    for (auto& each : seats_) {
        if (!leader->node().members()->votes(each->id())) continue;
        if (next == nullptr || each->wipes() < next->wipes()) next = each.get();
    }
    return next;
}

inline void cluster::perform(const fault::replace& what) {
    sim_seat* node = what.in_turn ? next_to_wipe() : &seat(id_of(what.whom));
    if (node == nullptr) return;
    if (!node->lost() && !may_wipe_disk(node->id(), world_.plan.exceeds_fault_model)) return;
    world_.exercised.add(coverage::feature::founder_wiped, node->is_founder());
    node->lose();
    if (what.early) renew(*node, true);
    begin_task({.who = node->id(), .replaces = true, .retires = what.retires});
}

inline void cluster::renew(sim_seat& node, bool old_options) {
    world_.exercised.add(coverage::feature::empty_disk_old_options,
                         old_options && node.id().value <= world_.plan.voters);
    node.renew(old_options, world_.plan.heals ? start_rule::returns : start_rule::all);
    watch_removal(node.id(), node.wipes());
}

inline void cluster::perform(const fault::old_disk& what) {
    for (std::size_t offset = 0; offset < all_.size(); ++offset) {
        sim_seat& node = seat(all_[(what.whom.place + offset) % all_.size()]);
        if (!node.has_old_disk() || !may_wipe_disk(node.id(), false)) continue;
        world_.exercised.add(coverage::feature::old_disk);
        node.mount_old_disk();
        watch_removal(node.id(), node.wipes());
        return begin_task({.who = node.id(), .replaces = true, .wipes_used_disk = what.noticed});
    }
}

// Polls until the cluster has committed the removal of the member that used a lost data directory,
// and then notifies the checker. Until then, the checker still counts the entries that were
// acknowledged from that directory as durable.
inline void cluster::watch_removal(node_id who, u32 wipes) {
    if (quiet_ || seat(who).wipes() != wipes) return;
    const configuration& committed = world_.check.members_now();
    const member* listed = committed.find(who);
    if (!committed.joint && (listed == nullptr || has_directory_of(*listed)))
        return world_.check.forgotten(who);
    world_.time.after(milliseconds(100), 0, [this, who, wipes] { watch_removal(who, wipes); });
}

// Stops up to `dead_at_rest` nodes for the rest of the run. A node is stopped only if a quorum
// remains without it.
inline void cluster::stop_nodes_permanently() {
    u32 left = world_.plan.dead_at_rest;
    for (std::size_t offset = 0; offset < all_.size() && left != 0 && world_.ok(); ++offset) {
        sim_seat& node = seat(all_[(world_.plan.seed + offset) % all_.size()]);
        if (!node.up() || task_for(node.id()) != nullptr || !quorum_is_up(node.id())) continue;
        --left;
        world_.exercised.add(coverage::feature::down_for_good);
        node.kill(death::power, sim_seat::for_good);
    }
}

// Returns true if `survivor` is able to notice that another voter's disk was wiped. It must be an
// intact voter that has contacted the wiped voter, which must be running, and it must remember the
// data directory that the wiped voter had before.
inline bool cluster::can_detect_wipe(sim_seat& survivor) {
    const configuration& own = survivor.newest_members();
    if (!survivor.up() || survivor.weak() || !survivor.has_joined() || !own.votes(survivor.id()))
        return false;
    return raftkit::detail::some_of(own.members, [&](const member& peer) {
        const bool known = peer.incarnation != 0 ||
                           survivor.expects_other_directory(peer.id, seat(peer.id).incarnation());
        return own.votes(peer.id) && known && seat(peer.id).up() && !has_directory_of(peer) &&
               survivor.has_contacted(peer.id);
    });
}

inline void cluster::check_loss_is_reported() {
    RAFTKIT_MARK(sim_quorum_lost);
    counted_.outside_fault_model = true;
    quiet_ = true;
    const duration timeout = world_.plan.numbers.election_timeout_max;
    run_until(world_.time.now() + timeout * 2);
    const bool detectable = raftkit::detail::some_of(
        seats_, [this](const auto& each) { return can_detect_wipe(*each); });
    run_until(world_.time.now() + timeout);
    const auto reports = [](const auto& each) { return each->up() && each->has_reported_a_peer(); };
    if (runs() && detectable && !raftkit::detail::some_of(seats_, reports))
        world_.fail({}, "I-21 no surviving node reports the wiped voter");
}

// Returns true if the original cluster's leader sends messages to `founder`, a bootstrap voter that
// was wiped and has started a second cluster. That requires a leader that is not a bootstrap voter
// itself, and whose configuration lists an earlier data directory of `founder`.
inline bool cluster::first_cluster_contacts(node_id founder) {
    return raftkit::detail::some_of(seats_, [&](const auto& each) {
        const member* listed = each->leads() ? each->newest_members().find(founder) : nullptr;
        return each->id().value > world_.plan.voters && listed != nullptr &&
               listed->incarnation != 0 && !has_directory_of(*listed);
    });
}

inline void cluster::check_second_cluster_stops() {
    RAFTKIT_MARK(sim_second_cluster);
    counted_.outside_fault_model = true;
    quiet_ = true;
    const node_id founder = world_.second_founder;
    const auto wait = [this] {
        world_.time.run_until(world_.time.now() + world_.plan.numbers.election_timeout_max * 2);
    };
    end_faults();
    wait();
    if (!first_cluster_contacts(founder)) return;
    wait();
    if (!first_cluster_contacts(founder)) return;
    RAFTKIT_MARK(sim_second_cluster_contacted);
    if (!seat(founder).up() || !seat(founder).node().status().joined) return;
    world_.failure =
        "node " + words(founder) +
        ": I-21 keeps serving a second cluster after the original cluster's leader contacted it";
}

}  // namespace testing

RAFTKIT_NAMESPACE_END
