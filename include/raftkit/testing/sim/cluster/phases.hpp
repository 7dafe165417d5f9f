#pragma once
// Bodies of testing/sim/cluster.hpp: the liveness phase and the report. Included by it.

#include <raftkit/testing/sim/cluster.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace testing {

inline void cluster::end_faults() {
    world_.faults = false;
    world_.net.heal();
    if (world_.log.in_words()) world_.say({}, "heals");
    for (auto& each : seats_) {
        each->disk().crash_at(0);
        each->mend();
        each->pause({});
        // Who stood still does not know yet that it died in a call.
        if (each->up() && each->disk().crashed()) each->kill(death::process, sim_seat::for_good);
        if (!each->up() && !each->lost() && world_.ok()) each->start();
        if (each->up()) {
            each->set_clock(0);
            each->work_fast();
            each->nudge();
        }
    }
}

// Returns false if the run has left the fault model.
inline bool cluster::converge() {
    const duration timeout = world_.plan.numbers.election_timeout_max;
    if (!quorum_is_up()) return false;
    // The autopilot waits for one timeout before it removes a wiped voter, and then makes three
    // changes. A node whose disk was full backs off from installs for as long, up to 30 s.
    const duration backoff =
        world_.plan.disk_fault_every.ns != 0 ? faults_last(world_.plan) : duration{};
    const duration bound =
        timeout * ((world_.plan.heals ? 12 : 6) + 3 * static_cast<i64>(tasks_.size())) +
        std::min(backoff, seconds(30));
    u32 actions_left = 30;
    for (duration waited; runs() && waited < bound;) {
        const bool converged = come_to_rest(timeout * 3);
        const bool acted = upgrade_reported_nodes() || remove_awaited_founders() ||
                           replace_rejected_members() || remove_offline_voter();
        if (converged && !acted) break;
        if (acted && --actions_left == 0) world_.fail({}, "I-11 the operator's actions never end");
        waited = acted ? duration{} : waited + timeout * 3;
    }
    if (world_.plan.raise_every.ns != 0 || world_.plan.heals) finish_upgrade(bound);
    // A change that was under way when the faults ended may have given a lost node a vote.
    return quorum_is_up();
}

inline void cluster::run_optional_phases() {
    const swarm& plan = world_.plan;
    const i64 usual = std::exchange(rest_between_, 16);  // These phases are long, and have probes.
    if (plan.lasting.at_least.ns != 0 && (plan.lasting.before_convergence || converge())) {
        if (runs()) run_with_lasting_faults();
        if (runs()) return_with_backlog();
        if (runs()) repeat_hang_of_leader();
        world_.late_transfers = 0;
    }
    if (plan.mistake.happens && !unrelated_ && converge() && come_to_rest(probe_interval * 4) &&
        runs()) {
        meet_unrelated_cluster();
        world_.late_transfers = 0;
    }
    rest_between_ = usual;
}

// Requires that the clients are idle. A new leader may have enabled timers only a moment ago.
inline void cluster::check_timers() {
    const auto has_fired = [this] {
        sim_seat* leader = reported_leader();
        const bool enabled = (world_.check.members_now().traits & core::trait_timers) != 0;
        return !enabled || leader == nullptr || leader->node().machine()->next_due() == never;
    };
    const duration bound =
        world_.plan.machine.timer_delay + world_.plan.numbers.election_timeout_min;
    if (!has_fired() && !run_until_true(bound, has_fired) && runs())
        world_.fail({}, "I-11 a timer never fires");
}

inline void cluster::heal() {
    end_faults();
    run_optional_phases();
    if (!runs()) return;
    stop_nodes_permanently();
    // The bound is the nodes'; that much to do meanwhile is nobody's.
    rest_between_ = 4;
    const duration timeout = world_.plan.numbers.election_timeout_max;
    const bool strong = world_.plan.numbers.prevote && world_.plan.numbers.check_quorum;
    const bool has_quorum = converge();
    if (!runs()) return;
    if (!has_quorum) return check_loss_is_reported();
    // Whoever is no member may disturb for ever where nothing protects the leader; a host stops it.
    for (auto& each : seats_) {
        const bool member_of_it = world_.check.members_now().find(each->id()) != nullptr;
        if (!strong && world_.ok() && each->up() && !member_of_it) {
            each->kill(death::process, sim_seat::for_good);
        }
    }
    const instant settled = world_.time.now() + timeout * 2;
    if (world_.plan.disk_bytes != 0) check_writes_continue({}, "the disks are finite");
    run_until(settled);
    liveness rest;
    std::vector<node_status> kept;
    rest.settle(observed(kept));
    // A witness of version 0.1 counts as the highest priority, and passes leadership on at once.
    for (const auto& each : seats_) {
        if (world_.plan.priorities && each->id() == world_.plan.machine.witness && each->speaks_1())
            rest.allow_election();
    }
    if (runs() && !tasks_.empty())
        return world_.fail(tasks_.front().who, "I-11 the operator cannot make this node a voter");
    quiet_ = true;
    const bool all_there =
        !raftkit::detail::some_of(world_.check.members_now().members,
                                  [this](const member& each) { return !seat(each.id).up(); });
    const bool raises = world_.plan.raise_every.ns != 0 && all_there;
    const u64 steps = world_.time.steps();
    run_until(world_.time.now() + timeout * 3);
    if (!runs()) return;
    if ((world_.time.steps() - steps) * 1000 / static_cast<u64>((timeout * 3).ns / 1'000'000) >
        rest_steps_max)
        return world_.fail({}, "I-11 a node is in a busy loop although the cluster is idle");
    // The lead may just be on its way to a higher priority.
    if (world_.plan.priorities) come_to_rest(timeout);
    const std::string why = rest.unrest(observed(kept));
    if (!why.empty()) return world_.fail({}, "I-11 " + why);
    check_timers();
    if (raises) {
        for (int tries = 0; tries < 4 && world_.check.members_now().level == 1; ++tries) {
            raise_level();
            run_until(world_.time.now() + timeout / 2);
        }
        if (world_.ok() && world_.check.members_now().level != core::level_newest)
            return world_.fail({},
                               "I-17 all nodes are upgraded, but the feature level was not raised");
    }
    look_at_requests([this](const char* what, const auto& all) { check_answered(what, all); });
    for (auto& each : seats_) {
        // A log that was busy keeps some for a while, and removes hundreds one by one.
        // Timers and elections may still write to it, so the wait is repeated until it is idle.
        index_t last;
        u32 busy_waits = 0;
        for (std::size_t left = ~std::size_t{0}; world_.ok() && each->up();) {
            const std::size_t before = std::exchange(left, each->spares_too_many());
            const index_t last_before = std::exchange(last, each->node().status().last);
            if (left == 0 || (left >= before && (last == last_before || ++busy_waits > 5))) break;
            run_until(world_.time.now() + wal_disk::recycling_lasts + seconds(1));
        }
    }
    // This check follows all waits, because it kills the node. Without PreVote, the survivors would
    // then keep storing votes, and a log that is being written keeps its extra spares.
    for (auto& each : seats_) {
        if (world_.ok()) each->check_shelf();
    }
}

// Runs until the cluster has converged, and returns false if `bound` expires first.
inline bool cluster::come_to_rest(duration bound) {
    return run_until_true(bound, [this] { return has_converged(); });
}

// A rolling upgrade, for a cluster that is meant to reach the next feature level. It begins only
// when the cluster has converged, so that it cannot hide a stall that no node reported.
inline void cluster::finish_upgrade(duration bound) {
    std::vector<node_status> kept;
    if (!liveness().unrest(observed(kept)).empty()) return;
    for (auto& each : seats_) {
        if (!runs()) return;
        const bool restarts = each->up() && each->speaks_1();
        each->upgrade();
        if (restarts) come_to_rest(bound);
    }
}

// Starts the new software version on each old node that another node reports as too old.
inline bool cluster::upgrade_reported_nodes() {
    bool upgraded = false;
    for (auto& each : seats_) {
        const node_id old = each->up() ? each->node().status().needs_upgrade : node_id{};
        if (!old || !seat(old).up() || !seat(old).speaks_1() || !world_.ok()) continue;
        RAFTKIT_MARK(sim_upgrade_requested);
        seat(old).upgrade();
        upgraded = true;
    }
    return upgraded;
}

inline void cluster::note_features() {
    using coverage::feature;
    const swarm& plan = world_.plan;
    coverage::feature_set& seen = world_.exercised;
    const auto performed = [this](auto... kinds) {
        return (counted_.performed[fault_kind(kinds).index()] + ...) != 0;
    };
    seen.add(feature::one_founder, plan.voters == 1);
    seen.add(feature::two_founders, plan.voters == 2);
    seen.add(feature::three_founders, plan.voters == 3);
    seen.add(feature::five_founders, plan.voters == 5);
    seen.add(feature::frequent_snapshots, plan.snapshot_every != 0 && plan.snapshot_every < 10);
    seen.add(feature::no_snapshots, plan.snapshot_every == 0);
    seen.add(feature::restored_from_backup, plan.from_backup);
    seen.add(feature::founded_on_request, plan.founds_on_request);
    seen.add(feature::leases, plan.lease_reads && world_.clients.reads != 0);
    seen.add(feature::autopilot, plan.heals);
    seen.add(feature::level_raised, world_.check.members_now().level > 1);
    bool every_founder = true;
    for (u64 id = 1; id <= plan.voters; ++id) every_founder &= seat({id}).wipes() != 0;
    seen.add(feature::every_founder_wiped, every_founder && !counted_.outside_fault_model);
    seen.add(feature::crash, counted_.crashes != 0);
    seen.add(feature::partition, performed(fault::split{}, fault::isolate{}, fault::ring{},
                                           fault::bridge{}, fault::cut{}));
    seen.add(feature::pause, performed(fault::pause{}));
    seen.add(feature::clock_drift, performed(fault::clock{}));
    seen.add(feature::leadership_transfer, counted_.transfers != 0);
    seen.add(feature::limited_bandwidth, plan.links.bytes_per_second != 0);
    seen.add(feature::long_round_trip, plan.links.latency.ns != 0);
    seen.add(feature::typed_commands, plan.machine.typed && world_.clients.writes != 0);
    seen.add(feature::apply_thread, plan.machine.apply_thread);
    seen.add(feature::finite_disks, plan.disk_bytes != 0);
    seen.add(feature::founding_restart, plan.founding_restarts != 0);
    counted_.exercised = seen;
}

inline run_outcome cluster::report() {
    note_features();
    check_rejected_requests();
    counted_.ok = world_.ok();
    counted_.ended_at = world_.time.now();
    counted_.why = world_.what();
    counted_.fingerprint = world_.log.fingerprint();
    counted_.tail = world_.log.tail(tail_lines);
    counted_.writes = world_.clients.writes;
    counted_.reads = world_.clients.reads;
    counted_.committed = world_.check.committed().value;
    counted_.terms = world_.check.terms_led();
    for (const auto& each : seats_) {
        counted_.installs += each->installs();
        counted_.rotted += each->rotted();
        counted_.refused += each->lost();
    }
    return counted_;
}

}  // namespace testing

RAFTKIT_NAMESPACE_END
