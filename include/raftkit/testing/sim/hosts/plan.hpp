#pragma once
// The hosts and groups that a seed generates. The limits of the hosts are so small that log
// reclaim, the log budget, the memory limit and congestion all occur within a few seconds.

#include <algorithm>
#include <vector>

#include <raftkit/node/hosting/scheduler.hpp>
#include <raftkit/testing/sim/swarm.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace testing {

struct group_plan {
    u64 id = 0;
    std::vector<u64> founders;
    /// The group's options, its clients, and the rates of the faults that address only this group.
    swarm features;
    node_id witness{};          ///< 0 if the group has no witness.
    duration timer_delay{};     ///< 0 if the state machine has no timer.
    duration move_every{};      ///< The mean time between two moves of a replica to another host.
    bool opens_spares = false;  ///< The other hosts join at once, instead of when a leader asks.
    bool has_apply_thread = false;  ///< Commands are not applied on the event loop.
    bool deletes_removed = false;   ///< The hosts delete a replica when hosting::replica_set would.
};

/// The fault that strikes once all groups have converged and are idle.
enum class final_outage : u8 { none, partition, crash, power_cut, closed_leaders, paused_host };

/// A fault that stays while liveness is checked.
enum class lasting_fault : u8 {
    none,
    hung_disk,          ///< The host's disk completes no write.
    slow_disk,          ///< Each write of the host takes `delay` longer.
    full_disk,          ///< The host's disk has no free space.
    hung_loop,          ///< The host's event loop blocks, and its connections stay open.
    slow_inbound,       ///< Each frame to the host takes `delay` longer.
    stalled_snapshots,  ///< The snapshot jobs of one group do not complete.
    stalled_apply       ///< The apply thread of one group blocks.
};
inline const char* name_of(lasting_fault fault) noexcept {
    constexpr const char* names[] = {
        "no fault",          "a hung disk",         "a slow disk",        "a full disk",
        "a hung event loop", "a slow inbound link", "a stalled snapshot", "a stalled apply"};
    return names[static_cast<u8>(fault)];
}

struct lasting_plan {
    lasting_fault what = lasting_fault::none;
    /// The index of the group that stalls, or whose leader the fault aims at.
    std::size_t group = 0;
    duration delay{};
    duration length = seconds(4);  ///< The minimum time for which the fault lasts.
    u32 probe_bytes_min = 0;       ///< The minimum size of the writes that measure progress.
    /// If false, the fault begins as the other faults end, while replicas still lag.
    bool converges_first = true;

    bool strikes_one_group() const noexcept { return what >= lasting_fault::stalled_snapshots; }
};

/// How a host of an unrelated cluster with the same ids comes into contact with the cluster.
enum class unrelated_contact : u8 {
    none,
    leftover_directory,  ///< A host starts on the directory of an earlier cluster.
    wrong_address        ///< The hosts dial a running host of the other cluster.
};
inline const char* name_of(unrelated_contact contact) noexcept {
    constexpr const char* names[] = {"no unrelated cluster", "a leftover directory",
                                     "a wrong address"};
    return names[static_cast<u8>(contact)];
}

struct hosts_plan {
    /// The seed, the timeouts, and the rates of the faults that strike a host or the network.
    /// `common.voters` is the number of hosts.
    swarm common;
    std::vector<group_plan> groups;
    hosting::shared_log_options log;
    hosting::router_options router;
    hosting::scheduler_options scheduler;
    quota_limits quota;
    u64 segment_bytes = 256U << 10;
    bool spread_leaders = true;
    duration poll_cost;  ///< The time that a host needs to poll one group.
    /// The mean times between the faults of sim/hosts/faults.hpp. 0 means never.
    duration hang_every, drop_batches_every, disconnect_every, close_every, wipe_every, decay_every,
        quiet_every;
    final_outage outage = final_outage::none;
    lasting_plan lasting;
    u64 disk_bytes = 0;         ///< The size of each host's disk, or 0 if it is unlimited.
    u32 founding_restarts = 0;  ///< The number of crashes before or during the first elections.
    unrelated_contact contact = unrelated_contact::none;
    u64 first_process = 1;               ///< The id of the first host process that starts.
    bool contact_during_faults = false;  ///< Hosts and links fail during the `contact`.
    bool reuses_address = false;  ///< The wrong address is the member's old one, as with stale DNS.
    u64 older_hosts = 0;  ///< One bit for each host id that lacks the messages about rivals.
};

/// Returns a plan without faults and clients, and with default options, in which every host is a
/// founder of every group.
inline hosts_plan calm_hosts(u32 hosts, u32 groups, u64 seed = 1) {
    hosts_plan plan;
    plan.common.seed = seed;
    plan.common.voters = hosts;
    plan.common.disk_max = milliseconds(1);
    plan.common.numbers = hosting::node_defaults().for_core();
    plan.common.crashes_show = true;
    plan.poll_cost = microseconds(5);
    plan.scheduler.polls_max =
        static_cast<u32>(plan.scheduler.poll_time_max.ns / plan.poll_cost.ns);
    group_plan group;
    group.features = plan.common;
    for (u64 id = 1; id <= hosts; ++id) group.founders.push_back(id);
    for (group.id = 1; group.id <= groups; ++group.id) {
        group.features.seed = seed << 20 | group.id;
        plan.groups.push_back(group);
    }
    return plan;
}

inline void draw_group_features(prng& dice, const swarm& common, swarm& made) {
    const swarm single = draw_swarm(made.seed);
    made.numbers = common.numbers;
    made.numbers.inflight_messages_max = single.numbers.inflight_messages_max;
    made.numbers.uncommitted_bytes_max = single.numbers.uncommitted_bytes_max;
    made.numbers.apply_batch_entries_max = single.numbers.apply_batch_entries_max;
    made.numbers.apply_bytes_max = single.numbers.apply_bytes_max;
    made.numbers.promotion_lag_max = single.numbers.promotion_lag_max;
    made.lease_reads = common.lease_reads;
    made.clock_every = common.clock_every;
    made.exceeds_fault_model = common.exceeds_fault_model;
    made.repairs = dice.below(4) != 0;
    made.snapshot_every = one_of(dice, {0U, 0U, 3U, 7U, 20U, 100U});
    made.trailing = one_of(dice, {0U, 1U, 10U, 1000U});
    made.value_bytes_max = one_of(dice, {0U, 100U, 1000U, 3000U, 12000U});
    made.image_weight = one_of(dice, {0U, 0U, 0U, 9000U});
    made.chain_max = single.chain_max;
    made.staging_ttl = single.staging_ttl;
    made.digest_every = single.digest_every;
    made.reads_anywhere = single.reads_anywhere;
    made.priorities = single.priorities;
    made.heals = single.heals;
    made.from_backup = dice.below(8) == 0;
    made.run_for = common.run_for;
}

// The groups share the load of about one cluster, so that a run with many groups stays cheap.
inline void draw_group_load(prng& dice, i64 groups, group_plan& made) {
    swarm& rates = made.features;
    const i64 share = groups * one_of(dice, {1, 2, 2, 8});
    if (dice.below(8) != 0)
        rates.write_every = drawn(dice, milliseconds(10), milliseconds(50)) * share;
    rates.read_every = sometimes(dice, milliseconds(20), milliseconds(100)) * share;
    rates.keyed_every = sometimes(dice, milliseconds(50), milliseconds(200)) * share;
    rates.raise_every = sometimes(dice, milliseconds(200), seconds(2));
    rates.transfer_every = sometimes(dice, seconds(1), seconds(3)) * share;
    rates.snapshot_at_every = sometimes(dice, milliseconds(500), seconds(3)) * share;
    rates.replace_every = sometimes(dice, seconds(1), seconds(3)) * share;
    if (dice.below(8) == 0) rates.import_every = seconds(2) * share;
    // A group whose only remaining voter is its witness cannot serve, so its members do not change.
    if (made.witness) return;
    rates.change_every = sometimes(dice, milliseconds(500), seconds(2)) * share;
    rates.grow_every = sometimes(dice, seconds(1), seconds(3)) * share;
    made.move_every = sometimes(dice, milliseconds(500), seconds(2)) * share;
}

inline group_plan draw_group(prng& dice, const swarm& common, u32 groups) {
    group_plan made;
    made.features.seed = dice.next() >> 8;
    for (u64 id = 1; id <= common.voters; ++id) made.founders.push_back(id);
    const u32 voters = std::min(common.voters, one_of(dice, {1U, 2U, 3U, 3U, 3U, 3U, 3U, 4U, 5U}));
    while (made.founders.size() > voters) std::erase(made.founders, 1 + dice.below(common.voters));
    made.features.voters = voters;
    made.features.spares = common.voters - voters;
    if (voters >= 3 && dice.below(8) == 0) made.witness = {made.founders[dice.below(voters)]};
    if (dice.below(4) == 0) made.timer_delay = drawn(dice, milliseconds(10), milliseconds(1500));
    made.opens_spares = dice.below(3) == 0;
    draw_group_features(dice, common, made.features);
    draw_group_load(dice, groups, made);
    return made;
}

// Takes the faults of processes, disks and links from the swarm of the cluster simulator.
inline swarm draw_common(prng& dice, u64 seed) {
    const swarm single = draw_swarm(seed);
    swarm made;
    made.seed = seed;
    made.voters = one_of(dice, {1U, 2U, 3U, 3U, 3U, 3U, 4U, 4U, 5U, 5U});
    made.run_for = drawn(dice, seconds(6), seconds(14));
    made.numbers = single.numbers;
    made.numbers.prevote = made.numbers.check_quorum = true;
    if (dice.below(2) == 0) {
        made.numbers.election_timeout_min = milliseconds(500);
        made.numbers.election_timeout_max = seconds(1);
    }
    made.lease_reads = single.lease_reads;
    if (dice.below(2) == 0) made.wire = single.wire;
    made.links = single.links;
    made.limited_node = {single.limited_node.value % (made.voters + 1)};
    made.disk_max =
        one_of(dice, {microseconds(200), milliseconds(5), milliseconds(5), milliseconds(60)});
    made.down_for = std::min(single.down_for, seconds(2));
    made.crashes_show = single.crashes_show;
    made.cuts_reject = single.cuts_reject;
    made.exceeds_fault_model = single.exceeds_fault_model;
    for (duration swarm::*rate :
         {&swarm::crash_every, &swarm::power_every, &swarm::restart_every, &swarm::pause_every,
          &swarm::clock_every, &swarm::partition_every, &swarm::heal_every, &swarm::cut_every,
          &swarm::slow_every, &swarm::weather_every, &swarm::slow_disk_every})
        made.*rate = single.*rate;
    made.disk_fault_every = single.disk_fault_every * 2;
    if (dice.below(3) == 0) made.damage_every = drawn(dice, seconds(1), seconds(4));
    return made;
}

inline void draw_host_limits(prng& dice, hosts_plan& made) {
    made.segment_bytes = one_of(dice, {16U << 10, 16U << 10, 32U << 10, 128U << 10});
    made.log.live_bytes_max = one_of(dice, {16U << 10, 64U << 10, 256U << 10, 1U << 30});
    made.log.reclaim_bytes_min = one_of(dice, {8U << 10, 32U << 10, 128U << 10});
    made.log.read_bytes = one_of(dice, {1U << 10, 4U << 10, 64U << 10});
    made.log.echo_delay = one_of(dice, {milliseconds(20), seconds(1)});
    made.router.heartbeat_interval = made.common.numbers.heartbeat_interval;
    made.router.batches_heartbeats = dice.below(16) != 0;
    made.router.batch_items_max = one_of(dice, {1U, 3U, 4096U, 4096U});
    made.router.unsent_bytes_max = one_of(dice, {1U << 10, 8U << 10, 1U << 20});
    made.router.resumed_groups_max = one_of(dice, {1U, 32U});
    made.router.queued_bytes_max = one_of(dice, {2U << 10, 32U << 10, 16U << 20});
    made.scheduler.polls_max = one_of(dice, {1U, 3U, 4096U, 4096U});
    made.scheduler.sends_per_peer_max = one_of(dice, {1U, 4U});
    if (dice.below(2) == 0) {
        made.scheduler.memory.resident_bytes = one_of(dice, {0U, 300U << 10});
        made.scheduler.memory.bytes_max = one_of(dice, {300U << 10, 600U << 10});
    }
    made.quota = {one_of(dice, {1U, 2U}), one_of(dice, {1U, 4U})};
    made.spread_leaders = dice.below(2) == 0;
    made.poll_cost = one_of(dice, {duration{}, microseconds(5), microseconds(300)});
}

/// Generates a plan with unlimited disks, in which all faults end before liveness is checked.
inline hosts_plan draw_transient_plan(u64 seed) {
    prng dice(seed ^ 0x4057'5eed);
    hosts_plan made;
    made.common = draw_common(dice, seed);
    draw_host_limits(dice, made);
    made.hang_every = sometimes(dice, seconds(2), seconds(6));
    made.drop_batches_every = sometimes(dice, milliseconds(500), seconds(3));
    made.disconnect_every = sometimes(dice, milliseconds(300), seconds(3));
    made.close_every = sometimes(dice, milliseconds(200), seconds(2));
    if (dice.below(4) == 0) made.wipe_every = drawn(dice, seconds(2), seconds(5));
    if (dice.below(4) == 0) made.decay_every = drawn(dice, seconds(1), seconds(4));
    made.quiet_every = sometimes(dice, seconds(1), seconds(4));
    made.outage = static_cast<final_outage>(dice.below(6));
    const auto groups =
        static_cast<u32>(1 + dice.below(one_of(dice, {2U, 3U, 3U, 4U, 4U, 4U, 8U, 20U})));
    u64 id = dice.below(2) == 0 ? 0 : dice.next() >> 1;
    for (u32 count = 0; count < groups; ++count) {
        made.groups.push_back(draw_group(dice, made.common, groups));
        made.groups.back().id = ++id;
    }
    made.common.sleeps = dice.below(4) == 0;
    return made;
}

// A host needs space for some segments and for its snapshots. A batch may exceed the whole disk.
inline void draw_disk_size(prng& dice, hosts_plan& made) {
    made.segment_bytes = std::min<u64>(made.segment_bytes, 32U << 10);
    made.disk_bytes = one_of(dice, {512U << 10, 768U << 10});
    for (const group_plan& each : made.groups)
        made.disk_bytes += 6 * (u64{each.features.image_weight} + (4U << 10));
    // The default limits of the log are larger than the disk.
    if (dice.below(2) == 0) return;
    made.log.live_bytes_max = hosting::shared_log_options{}.live_bytes_max;
    made.log.reclaim_bytes_min = hosting::shared_log_options{}.reclaim_bytes_min;
}

inline void draw_lasting_fault(prng& dice, hosts_plan& made) {
    const core::options& numbers = made.common.numbers;
    lasting_plan& lasting = made.lasting;
    lasting.what = static_cast<lasting_fault>(1 + dice.below(7));
    lasting.group = dice.below(made.groups.size());
    lasting.delay =
        drawn(dice, numbers.election_timeout_min * 3 / 5, numbers.election_timeout_min * 3);
    // An unhealthy node avoids leadership for a minute, so some faults must last longer.
    lasting.length = dice.below(64) == 0 ? seconds(80) : numbers.election_timeout_max * 2;
    lasting.probe_bytes_min = one_of(dice, {0U, 2000U, 8000U});
    lasting.converges_first = dice.below(2) == 0;
    made.groups[lasting.group].has_apply_thread = lasting.what == lasting_fault::stalled_apply;
}

/// Generates the plan of a seed.
inline hosts_plan draw_hosts_plan(u64 seed) {
    hosts_plan made = draw_transient_plan(seed);
    prng dice(seed ^ 0x1a57'5eed);
    if (dice.below(2) == 0) draw_lasting_fault(dice, made);
    if (dice.below(4) == 0) draw_disk_size(dice, made);
    made.founding_restarts = one_of(dice, {0U, 0U, 0U, 0U, 1U, 4U});
    const u64 contact = dice.below(6);
    made.contact_during_faults = contact == 1 && dice.below(2) == 0;
    if (made.common.voters > 1 && (contact == 0 || made.contact_during_faults))
        made.contact =
            one_of(dice, {unrelated_contact::leftover_directory, unrelated_contact::wrong_address});
    const bool has_apply_pool = dice.below(3) == 0;
    for (group_plan& each : made.groups)
        each.has_apply_thread |= has_apply_pool && dice.below(4) != 0;
    made.reuses_address = dice.below(2) == 0;
    if (dice.below(4) == 0) made.older_hosts = dice.next();
    for (group_plan& each : made.groups) each.deletes_removed = dice.below(2) == 0;
    return made;
}

}  // namespace testing

RAFTKIT_NAMESPACE_END
