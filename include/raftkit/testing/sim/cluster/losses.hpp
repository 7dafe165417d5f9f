#pragma once
// Part of testing/sim/cluster.hpp, which includes it: nodes that never return or that restart on an
// old disk, and the checks for a run that has left the fault model (sim/group/fault_model.hpp).

#include <raftkit/testing/sim/cluster.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace testing {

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
    // A transport that does not check directories cannot tell who has dialled, and makes no claim.
    const bool must_refuse = world_.plan.checks_directories || world_.plan.heals;
    if (must_refuse) RAFTKIT_MARK(sim_second_cluster_contacted);
    if (!seat(founder).up()) return;
    const node_status status = seat(founder).node().status();
    if (!status.joined ||
        (must_refuse ? status.rival && !status.leader : bool(status.foreign_peer)))
        return;
    world_.failure =
        "node " + words(founder) +
        ": I-21 keeps serving a second cluster after the original cluster's leader contacted it";
}

}  // namespace testing

RAFTKIT_NAMESPACE_END
