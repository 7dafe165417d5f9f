#pragma once
// The fault plan of a simulation of hosts. It combines the faults of the cluster simulator
// (sim/nemesis/actions.hpp) with those that only hosts can have.

#include <string>
#include <variant>
#include <vector>

#include <raftkit/testing/sim/hosts/plan.hpp>
#include <raftkit/testing/sim/nemesis.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace testing {

/// The faults that only hosts can have.
struct host_fault {
    enum class kind : u8 {
        hang_disk,     ///< The host's disk completes no write for `how_long`. Its sockets work.
        drop_batches,  ///< The host's heartbeat batches, and only those, are lost for `how_long`.
        disconnect,    ///< One connection of the host is reset.
        close_group,   ///< The host closes the group, and opens it again after `how_long`.
        move_replica,  ///< The group's replica on the host is replaced by one on another host.
        wipe_host,     ///< The host restarts on an empty disk.
        decay,         ///< A sector of an older log segment is corrupted while the host runs.
        quiet          ///< All clients pause for `how_long`, so that the groups become idle.
    };
    kind what{};
    aim whom;
    duration how_long;
    u64 choice = 0;  ///< Decides the details, such as the other end of a connection.
};

struct host_action {
    instant at;
    /// The index of the group that the action addresses, or whose leader it aims at.
    std::size_t group = 0;
    std::variant<fault_kind, host_fault> what;
};

inline std::string words(const host_fault& fault) {
    constexpr const char* names[] = {
        "hang the disk of",        "drop the batches of",           "disconnect",
        "close the group on",      "move the replica of",           "wipe the host",
        "corrupt the open log of", "pause the clients, not only of"};
    return std::string(names[static_cast<u8>(fault.what)]) + " " + words(fault.whom) + " (" +
           std::to_string(fault.how_long.ns / 1'000'000) + " ms)";
}
inline std::string words(const host_action& action, const hosts_plan& plan) {
    return "at " + std::to_string(action.at.ns / 1'000'000) + " ms, g" +
           std::to_string(plan.groups[action.group].id) + ": " +
           std::visit([](const auto& what) { return words(what); }, action.what);
}

/// Generates the actions of `plan`, ordered by time.
inline std::vector<host_action> draw_host_actions(const hosts_plan& plan) {
    using kind = host_fault::kind;
    const instant end = instant{} + faults_last(plan.common);
    const fault_drawing targets(plan.common);
    prng dice(plan.common.seed ^ 0xac7105);
    std::vector<host_action> actions;
    const auto any_group = [&] { return static_cast<std::size_t>(dice.below(plan.groups.size())); };
    const auto add = [&](kind what, duration mean, duration longest, auto group) {
        for (instant at{}; mean.ns != 0 && (at = at + drawn(dice, {1}, mean * 2)) < end;) {
            const aim whom = targets.somebody(dice);
            const duration how_long = drawn(dice, {}, longest);
            const u64 choice = dice.next() >> 32;
            actions.push_back({at, group(), host_fault{what, whom, how_long, choice}});
        }
    };
    for (const fault_action& each : draw_faults(plan.common).actions)
        actions.push_back({each.at, any_group(), each.what});
    add(kind::hang_disk, plan.hang_every, seconds(4), any_group);
    add(kind::drop_batches, plan.drop_batches_every, seconds(3), any_group);
    add(kind::disconnect, plan.disconnect_every, {}, any_group);
    add(kind::close_group, plan.close_every, seconds(2), any_group);
    add(kind::wipe_host, plan.wipe_every, {}, any_group);
    add(kind::decay, plan.decay_every, {}, any_group);
    add(kind::quiet, plan.quiet_every, seconds(5), any_group);
    for (std::size_t index = 0; index < plan.groups.size(); ++index) {
        swarm rates = plan.groups[index].features;
        rates.clock_every = {};  // Clocks belong to the hosts.
        for (const fault_action& each : draw_faults(rates).actions)
            actions.push_back({each.at, index, each.what});
        add(kind::move_replica, plan.groups[index].move_every, seconds(4),
            [index] { return index; });
    }
    for (u32 count = 0; count < plan.founding_restarts; ++count) {
        const duration within =
            one_of(dice, {milliseconds(150), plan.common.numbers.election_timeout_max});
        fault::kill crash;
        crash.whom = targets.somebody(dice);
        crash.power = dice.below(2) == 0;
        crash.down_for = drawn(dice, {}, milliseconds(200));
        actions.push_back({instant{} + drawn(dice, {}, within), any_group(), fault_kind(crash)});
    }
    std::stable_sort(actions.begin(), actions.end(),
                     [](const host_action& a, const host_action& b) { return a.at < b.at; });
    return actions;
}

}  // namespace testing

RAFTKIT_NAMESPACE_END
