#pragma once
// Part of testing/sim/hosts.hpp, which includes it: the liveness check while a fault lasts. The
// fault does not end until every group with a healthy quorum has shown that it accepts writes.

#include <raftkit/testing/sim/hosts.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace testing {

// Prefers hosts that lead a group, because a faulty leader is the hardest case.
inline std::vector<node_id> host_cluster::choose_faulty_hosts(prng& dice) {
    const lasting_plan& plan = world_.plan.lasting;
    std::vector<node_id> chosen;
    if (plan.what == lasting_fault::none) return chosen;
    if (plan.strikes_one_group() && (hosts_.size() < 3 || dice.below(2) == 0)) {
        for (const auto& each : hosts_) chosen.push_back(each->id());
        return chosen;
    }
    for (u64 count = hosts_.size() < 5 ? 1 : 1 + dice.below(2); count > 0; --count) {
        const auto place = static_cast<u32>(dice.below(hosts_.size()));
        const node_id id =
            groups_[plan.group]->id_of({place, chosen.empty() && dice.below(4) != 0});
        std::erase(chosen, id);
        chosen.push_back(id);
    }
    return chosen;
}

inline void host_cluster::begin_lasting_fault(sim_host& target) {
    constexpr duration endless = minutes(60);
    const lasting_plan& plan = world_.plan.lasting;
    sim_replica& replica = groups_[plan.group]->seat(target.id());
    say("lasting fault of host " + words(target.id()) + ": " + name_of(plan.what));
    if (!target.up()) return;
    switch (plan.what) {
        case lasting_fault::none: return;
        case lasting_fault::hung_disk: return target.hang_disk(endless);
        case lasting_fault::slow_disk: return target.slow_disk(plan.delay, endless);
        case lasting_fault::full_disk: return target.keep_disk_full();
        case lasting_fault::hung_loop: return target.pause(endless);
        case lasting_fault::slow_inbound:
            for (const auto& other : hosts_) world_.net.slow(other->id(), target.id(), plan.delay);
            return;
        case lasting_fault::stalled_snapshots:
            replica.stall_snapshots();
            return groups_[plan.group]->perform(
                fault::snapshot{{static_cast<u32>(target.id().value - 1), false}});
        case lasting_fault::stalled_apply: return replica.stall_apply();
    }
}

// Writes to all groups for `length`, and then until each has completed another write promptly. A
// group fails if it goes without such a write for `gap_max`, although the replicas for which
// `is_healthy(group, host)` holds form a quorum.
template <class IsHealthy>
void host_cluster::check_progress(duration length, duration gap_max, const std::string& despite,
                                  IsHealthy is_healthy) {
    constexpr u64 probes = 100, probe_bytes_max = 12'000;
    const lasting_plan& plan = world_.plan.lasting;
    const u64 rounds = std::max<u64>(probes / groups_.size(), 12);
    const duration interval = std::min(length / static_cast<i64>(rounds), election_timeout() / 2);
    // The probes amount to twice the size of a finite disk.
    const u64 bytes = std::clamp<u64>(2 * world_.plan.disk_bytes / (rounds * groups_.size()),
                                      plan.probe_bytes_min, probe_bytes_max);
    // A leader tolerates a round trip of up to two timeouts, which may be normal for its network.
    const bool may_be_slow =
        plan.what == lasting_fault::slow_inbound &&
        plan.delay < world_.plan.common.numbers.election_timeout_min * 2 + check_interval;
    const instant end = now() + length;
    std::vector<instant> healthy_since(groups_.size(), now());
    for (bool waits = true; waits && world_.ok(); run_for(interval)) {
        waits = now() < end;
        for (std::size_t index = 0; index < groups_.size(); ++index) {
            hosted_group& group = *groups_[index];
            if (may_be_slow) group.count_slow_writes();
            if (group.served_at() >= end) continue;
            group.probe(static_cast<u32>(bytes));
            const auto counts = [&](node_id id) { return is_healthy(index, id); };
            if (!group.has_quorum_on(counts) || group.lacks_state_on(counts)) {
                healthy_since[index] = now();
                continue;
            }
            waits = true;
            if (now() - std::max(healthy_since[index], group.served_at()) <= gap_max) continue;
            group.state().fail({}, "I-22 a healthy quorum serves no writes with " + despite + ": " +
                                       group.why_not_served());
        }
    }
}

inline void host_cluster::survive_lasting_fault() {
    const lasting_plan& plan = world_.plan.lasting;
    if (plan.what == lasting_fault::none && world_.plan.disk_bytes == 0) return;
    if (plan.converges_first) converge();
    if (!world_.ok()) return;
    prng dice(world_.plan.common.seed ^ 0x1a57);
    const std::vector<node_id> faulty = choose_faulty_hosts(dice);
    for (const node_id id : faulty) begin_lasting_fault(host(id));
    forget_transfers();
    const instant began = now();
    if (plan.length > minutes(1)) pause_clients(minutes(1));  // This keeps a long run cheap.

    // Each faulty host may lead once. It gives way within five timeouts, and an election follows.
    duration gap_max = election_timeout() * (faulty.size() == 2 ? 14 : 7);
    if (!plan.converges_first) gap_max = gap_max + faults_last(world_.plan.common);
    check_progress(plan.length, gap_max, name_of(plan.what), [&](std::size_t group, node_id id) {
        return (plan.strikes_one_group() && group != plan.group) ||
               std::find(faulty.begin(), faulty.end(), id) == faulty.end();
    });
    if (!world_.ok()) return;

    if (plan.what == lasting_fault::full_disk) disk_full_for_ = now() - began;
    for (const node_id id : faulty) {
        groups_[plan.group]->seat(id).resume_jobs();
        if (plan.what == lasting_fault::hung_disk && host(id).up())
            host(id).kill(death::power, sim_host::for_good);
    }
    end_faults();
    forget_transfers();
}

}  // namespace testing

RAFTKIT_NAMESPACE_END
