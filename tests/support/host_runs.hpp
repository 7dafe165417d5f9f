#pragma once
// Runs seeds of the simulation of hosts, and explains the ones that fail.

#include <doctest/doctest.h>

#include <string>
#include <vector>

#include <raftkit/testing/sim/apart.hpp>
#include <raftkit/testing/sim/hosts.hpp>
#include <raftkit/testing/sim/nemesis/shrink.hpp>

namespace host_runs {

using namespace raftkit;
using namespace raftkit::testing;

inline std::string describe(const hosts_plan& plan, const std::vector<host_action>& actions) {
    std::string text = std::to_string(plan.common.voters) + " hosts with a log budget of " +
                       std::to_string(plan.log.live_bytes_max) + " bytes\n";
    if (plan.disk_bytes != 0)
        text += "each disk has " + std::to_string(plan.disk_bytes) + " bytes\n";
    text += std::string("liveness is checked with ") + name_of(plan.lasting.what) + " and " +
            name_of(plan.contact) + "\n";
    for (const group_plan& group : plan.groups) {
        text += "g" + std::to_string(group.id) + " is founded by";
        for (const u64 id : group.founders) text += " " + std::to_string(id);
        if (group.witness) text += ", with witness " + words(group.witness);
        if (group.timer_delay.ns != 0) text += ", with timers";
        if (group.has_apply_thread) text += ", on the apply pool";
        if (group.features.heals) text += ", with the autopilot";
        if (group.features.from_backup) text += ", from a backup";
        text += "\n";
    }
    for (const host_action& each : actions) text += words(each, plan) + "\n";
    return text;
}

/// Returns a small part of the plan's actions that still causes the failure `why`, and the end of
/// the trace of that run. Each attempt runs in a child process.
inline std::string explain(const hosts_plan& plan, const std::string& why) {
    u32 runs_left = 100;
    const std::vector<host_action> needed =
        minimised(draw_host_actions(plan), runs_left, [&](const std::vector<host_action>& rest) {
            const run_outcome ended = run_apart([&] { return host_cluster(plan, rest).run(); });
            return !ended.ok && failure_kind(ended.why) == failure_kind(why);
        });
    const run_outcome ended = run_apart([&] { return host_cluster(plan, needed, true).run(); });
    return "these actions reproduce the failure (" + ended.why + "):\n" + describe(plan, needed) +
           "the end of their trace:\n" + ended.tail +
           "replay: RAFTKIT_SEED=" + std::to_string(plan.common.seed) + "\n";
}

inline run_outcome run_or_explain(const hosts_plan& plan) {
    set_assert_handler(tell_of_run);
    explain_now = {&plan, [](const void* of, const std::string& why) {
                       return explain(*static_cast<const hosts_plan*>(of), why);
                   }};
    run_outcome ended = host_cluster(plan).run();
    explain_now = {};
    if (!ended.ok)
        FAIL_CHECK("seed " << plan.common.seed << ": " << ended.why << "\n"
                           << explain(plan, ended.why));
    return ended;
}

inline void run_with_trace(const hosts_plan& plan) {
    set_assert_handler(tell_of_run);
    MESSAGE("the plan is:\n" << describe(plan, draw_host_actions(plan)));
    host_cluster hosts(plan, true);
    hosts.tail_lines = ~std::size_t{0};
    const run_outcome ended = hosts.run();
    MESSAGE(ended.tail);
    CHECK_MESSAGE(ended.ok, "seed " << plan.common.seed << ": " << ended.why);
}

}  // namespace host_runs
