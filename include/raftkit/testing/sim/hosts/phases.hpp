#pragma once
// Part of testing/sim/hosts.hpp, which includes it: the liveness checks after the faults have
// ended. They apply to each group that has a quorum of intact voters.

#include <raftkit/testing/sim/hosts.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace testing {

inline void host_cluster::end_faults() {
    say("the faults end");
    world_.faults = false;
    world_.net.heal();
    world_.links.drop_no_batches();
    for (const auto& each : groups_) each->end_faults();
    for (const auto& each : hosts_) each->end_faults();
    replace_broken_hosts();
}

// The limit on leadership transfers applies to each phase separately.
inline void host_cluster::forget_transfers() {
    for (const auto& each : groups_) each->state().late_transfers = 0;
}

// The clients keep working, so each group only has to converge once, at any time.
inline void host_cluster::converge() {
    const duration timeout = election_timeout();
    std::size_t tasks = 0;
    for (const auto& each : groups_) tasks = std::max(tasks, each->operator_tasks());
    // A replica whose disk was full backs off from installs for as long as the disk was full.
    const duration bound = timeout * (12 + 3 * static_cast<i64>(tasks)) +
                           faults_last(world_.plan.common) + disk_full_for_;
    const instant quorum_due = now() + seconds(6);
    std::vector<hosted_group*> pending;
    pending.reserve(groups_.size());
    for (const auto& each : groups_) pending.push_back(each.get());
    for (instant deadline = now() + bound, attend_at = now() + timeout * 3; world_.ok();) {
        run_for(check_interval * 2);
        const bool attends = now() >= attend_at;
        if (attends) attend_at = now() + timeout * 3;
        if (raftkit::detail::some_of(hosts_, [](const auto& each) { return each->is_broken(); })) {
            replace_broken_hosts();
            return converge();
        }
        std::erase_if(pending, [&](hosted_group* each) {
            if (!each->runs()) return true;
            // A replica may still be waiting for a hung write, or may be repairing its log.
            if (!each->is_available()) return now() >= quorum_due && !each->has_closed_member();
            const bool converged = each->has_converged() && !each->awaits_replica();
            if (!(converged || attends) || !each->attend_to_reports()) return converged;
            deadline = now() + bound;
            return false;
        });
        if (pending.empty()) return;
        if (now() < deadline || !attends) continue;
        pending.front()->state().fail({}, "I-11 " + pending.front()->why_not_converged());
        world_.collect(pending.front()->state());
    }
}

inline void host_cluster::await_idle_groups() {
    say("the clients stop");
    for (const auto& each : groups_) each->stop_clients();
    const bool batches = world_.plan.router.batches_heartbeats;
    const auto rests = [batches](hosted_group& each) {
        return !each.is_available() || (each.has_converged() && (!batches || each.is_idle()));
    };
    if (run_until_all(election_timeout() * 6 + seconds(2), rests)) return;
    for (const auto& each : groups_) {
        if (!world_.ok() || rests(*each)) continue;
        const std::string why = each->why_not_converged();
        each->state().fail({}, "I-11 " + (why.empty() ? "the leader does not become idle" : why));
        world_.collect(each->state());
    }
}

inline void host_cluster::check_idle_hosts() {
    constexpr u64 steps_per_group_max = 5'000;
    const u64 steps = world_.time.steps();
    run_for(seconds(1));
    if (world_.time.steps() - steps > steps_per_group_max * groups_.size())
        world_.fail("I-11 a host is in a busy loop although its groups are idle");
    const lasting_plan& lasting = world_.plan.lasting;
    const duration last_slow_write =
        lasting.what == lasting_fault::slow_disk ? lasting.delay : duration{};
    for (const auto& each : hosts_) {
        // A group may have compacted its log just now, or a slow write may still be in progress.
        if (each->has_unreclaimed_log()) run_for(check_interval + last_slow_write);
        each->check_idle_disk();
    }
}

// Returns, by host id, which hosts can still reach each other.
inline std::vector<bool> host_cluster::begin_outage() {
    prng dice(world_.plan.common.seed ^ 0x07a6e);
    std::vector<bool> connected(hosts_.size() + 1, true);
    std::vector<node_id> all, cut_off;
    for (const auto& each : hosts_) all.push_back(each->id());
    for (u64 count = 1 + dice.below(2); count > 0; --count) {
        const node_id lost = groups_[dice.below(groups_.size())]->id_of({0, true});
        if (!connected[lost.value] || !host(lost).up()) continue;
        say("outage of host " + words(lost));
        connected[lost.value] = false;
        cut_off.push_back(lost);
        switch (world_.plan.outage) {
            case final_outage::partition:
                world_.net.partition(all, cut_off,
                                     one_of(dice, {cut_way::both, cut_way::in, cut_way::out}));
                break;
            case final_outage::crash: host(lost).kill(death::process, sim_host::for_good); break;
            case final_outage::power_cut: host(lost).kill(death::power, sim_host::for_good); break;
            case final_outage::paused_host: host(lost).pause(minutes(1)); break;
            default:
                for (const auto& each : groups_) each->seat(lost).close({}, minutes(1));
        }
    }
    return connected;
}

// Batched heartbeats must never keep the followers of a lost leader from electing another one.
inline void host_cluster::survive_outage() {
    if (world_.plan.outage == final_outage::none) return;
    forget_transfers();
    const std::vector<bool> connected = begin_outage();
    const auto is_connected = [&](node_id id) { return connected[id.value]; };
    const auto has_leader = [&](hosted_group& group) {
        const auto serves = [&](const auto& each) {
            sim_replica& replica = group.seat(each->id());
            return is_connected(each->id()) && replica.leads();
        };
        return !group.has_quorum_on(is_connected) || raftkit::detail::some_of(hosts_, serves);
    };
    const bool loses_leader =
        raftkit::detail::some_of(groups_, [&](const auto& each) { return !has_leader(*each); });
    run_for(check_interval);
    if (!run_until_all(election_timeout() * 6, has_leader)) {
        for (const auto& each : groups_) {
            if (!has_leader(*each)) each->state().fail({}, "I-11 a connected quorum has no leader");
            world_.collect(each->state());
        }
        return;
    }
    if (loses_leader) RAFTKIT_MARK(hosts_idle_leader_replaced);
    end_faults();
    forget_transfers();
    await_idle_groups();
}

// A last power cut shows that every replica can recover all that it has acknowledged.
inline void host_cluster::check_recovery() {
    // A request may legitimately wait until its deadline.
    run_until_all(seconds(5), [](hosted_group& each) { return !each.has_pending_requests(); });
    for (const auto& each : groups_) {
        if (each->is_available()) each->check_requests_completed();
        if (!each->is_available()) ++counted_.groups_outside_fault_model;
        world_.collect(each->state());
    }
    for (const auto& each : hosts_) {
        if (!world_.ok() || !each->up()) continue;
        each->kill(death::power, sim_host::for_good);
        each->start();
    }
}

}  // namespace testing

RAFTKIT_NAMESPACE_END
