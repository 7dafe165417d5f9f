// Under overload, a cluster does useful work at its capacity, and recovers by itself.
//
// The callers send at a fixed rate, whatever the replies are, and retry a failed command three
// times at once. Goodput is the rate of commands that succeed within their timeout, weighted by
// their cost, as a share of the capacity that the same run has measured.
//
// RAFTKIT_VERBOSE=1 prints the figures of each scenario. RAFTKIT_SCENARIO=TEXT runs exactly the
// scenarios whose names contain TEXT, including those that a sample omits.

#include <cstdio>
#include <cstdlib>
#include <functional>
#include <iomanip>
#include <sstream>
#include <string>
#include <vector>

#include <support/goodput/loaded_cluster.hpp>

using namespace goodput_tests;

namespace {

struct bottleneck {
    const char* name;
    command_mix commands;
    double nominal_capacity;
    node_load::bottleneck reported_as = node_load::bottleneck::apply;
    cluster_plan plan{};
};
const bottleneck slow_apply{"apply", {milliseconds(4)}, 250};
const bottleneck slow_apply_thread{"apply-thread",
                                   {milliseconds(4)},
                                   250,
                                   node_load::bottleneck::apply,
                                   {.applies_off_loop = true}};
const bottleneck slow_disk{
    "disk", {{}, 2000}, 250, node_load::bottleneck::disk, {.disk = {500'000}}};
const bottleneck slow_link{
    "link", {{}, 2000}, 250, node_load::bottleneck::network, {.link = {500'000, milliseconds(1)}}};
const bottleneck rare_costly_commands{"rare-costly", {milliseconds(1), 0, 200}, 1000};
const std::vector<bottleneck> uniform_bottlenecks{slow_apply, slow_apply_thread, slow_disk,
                                                  slow_link};

struct callers {
    const char* name;
    caller_place place;
    bool uses_exactly_once;
};
const callers at_leader{"leader-plain", caller_place::leader, false};
const callers once_at_leader{"leader-once", caller_place::leader, true};
const callers once_at_follower{"follower-once", caller_place::follower, true};
const callers in_clients{"clients-plain", caller_place::clients, false};
const callers once_in_clients{"clients-once", caller_place::clients, true};
const std::vector<callers> all_callers{at_leader, once_at_leader, once_at_follower, in_clients,
                                       once_in_clients};

struct deployments {
    std::vector<u64> group_counts;  // A count of 0 selects single nodes.
    bool is_sample = false;  // Only every other combination with a bottleneck and callers runs.
};
const deployments node_and_host{{0, 1}}, node_or_host{{0, 1}, true};

// A cluster whose capacity has been measured.
class scenario : public loaded_cluster {
public:
    scenario(const bottleneck& limit, const cluster_plan& plan, caller_place place)
        : loaded_cluster(plan, place),
          commands(limit.commands),
          capacity(measure_capacity(commands, limit.nominal_capacity)) {
        note("capacity", capacity);
        // A capacity that is too low would make every target easy.
        CHECK(capacity > limit.nominal_capacity * 0.8);
        CHECK(capacity < limit.nominal_capacity * 1.02);
    }

    load_plan at(double share_of_capacity, duration timeout = seconds(1)) const {
        return {commands, capacity * share_of_capacity, timeout};
    }
    // Runs for `warm_up` and then for `time`, and returns the figures of the second period.
    figures measure(const load& offered, duration warm_up, duration time) {
        run(warm_up + time);
        return summarize(offered, now() - time, now());
    }
    // Runs until the load, which lasts for `time`, has completed, and returns all its figures.
    figures complete(const load& offered, duration time = {}) {
        const instant began = now();
        run(time);
        finish(offered, offered.plan.timeout * 5);
        return summarize(offered, began, now());
    }
    figures summarize(const load& offered, instant from, instant to) {
        figures seen = offered.between(from, to);
        seen.goodput /= capacity;
        note("goodput", seen.goodput, 2);
        note("p50", in_milliseconds(seen.median));
        note("p99", in_milliseconds(seen.p99));
        note("rejected", seen.share(seen.rejected), 3);
        note("unknown", seen.share(seen.unknown), 3);
        note("lateness", in_milliseconds(offered.lateness(now())));
        return seen;
    }
    // Adds a figure to the line that RAFTKIT_VERBOSE prints. Times are in milliseconds.
    void note(const char* label, double value, int decimals = 0) {
        line << ' ' << label << ' ' << std::fixed << std::setprecision(decimals) << value;
    }

    void check_timeouts(const load& offered) const {
        CHECK(in_milliseconds(offered.lateness(now())) <= 50 + in_milliseconds(commands.longest()));
    }
    void check_leader_is_stable() const {
        CHECK(elections() == 0);
        CHECK(times_unready == 0);
    }
    void check_executions() const {
        u64 rejected_but_executed = 0, successful_but_not_executed = 0;
        for (const attempt& each : attempts()) {
            rejected_but_executed += each.has(outcome::not_done) && each.executed_by != 0;
            successful_but_not_executed += each.has(outcome::done) && each.executed_by == 0;
        }
        CHECK(rejected_but_executed == 0);
        CHECK(successful_but_not_executed == 0);
        CHECK(repeated_executions == 0);
        if (promises_order()) CHECK(reordered_executions == 0);
    }

    const command_mix commands;
    const double capacity;
    std::ostringstream line;
};

using scenario_test = std::function<void(scenario&)>;

void run_scenario(const std::string& name, const bottleneck& limit, const callers& from, u64 groups,
                  const scenario_test& test) {
    INFO(name);
    cluster_plan plan = limit.plan;
    plan.hosted_groups = groups;
    plan.uses_exactly_once = from.uses_exactly_once;
    scenario cluster(limit, plan, from.place);
    test(cluster);
    cluster.note("elections", static_cast<double>(cluster.elections()));
    cluster.run(seconds(2));  // A rejected command could still be in a backlog.
    cluster.check_executions();
    if (std::getenv("RAFTKIT_VERBOSE") != nullptr)
        std::printf("%-44s%s\n", name.c_str(), cluster.line.str().c_str());
}

// Calls `test` with a new cluster for each combination.
void for_each_scenario(const std::string& title, const std::vector<bottleneck>& limits,
                       const std::vector<callers>& places, const deployments& where,
                       const scenario_test& test) {
    const char* const wanted = std::getenv("RAFTKIT_SCENARIO");
    for (std::size_t limit = 0; limit < limits.size(); ++limit) {
        for (std::size_t place = 0; place < places.size(); ++place) {
            for (const u64 groups : where.group_counts) {
                const std::string name = title + " " + limits[limit].name + " " +
                                         places[place].name + (groups == 0 ? " node" : " host");
                const bool runs = wanted != nullptr
                                      ? name.find(wanted) != std::string::npos
                                      : !where.is_sample || (limit + place + groups) % 2 == 0;
                if (runs) run_scenario(name, limits[limit], places[place], groups, test);
            }
        }
    }
}

figures run_steady_overload(scenario& cluster, double factor, duration time) {
    constexpr duration warm_up = seconds(3);
    const load& offered = cluster.offer(cluster.at(factor), warm_up + time);
    const figures seen = cluster.measure(offered, warm_up, time);
    cluster.check_timeouts(offered);
    cluster.check_leader_is_stable();
    return seen;
}

}  // namespace

TEST_CASE("at half the capacity, every command succeeds") {
    const auto test = [](scenario& cluster) {
        const figures seen =
            cluster.complete(cluster.offer(cluster.at(0.5), seconds(3)), seconds(3));
        CHECK(seen.timely == seen.ended);
        CHECK(seen.goodput > 0.45);
        cluster.check_leader_is_stable();
    };
    for_each_scenario("half", uniform_bottlenecks, all_callers, node_or_host, test);
}

TEST_CASE("at twice the capacity, goodput stays near the capacity and latency stays low") {
    const auto test = [](scenario& cluster) {
        const figures seen = run_steady_overload(cluster, 2, seconds(6));
        CHECK(seen.goodput >= 0.8);
        CHECK(in_milliseconds(seen.median) <= 250);
        CHECK(seen.share(seen.unknown) <= 0.01);
    };
    for_each_scenario("2x", uniform_bottlenecks, all_callers, node_and_host, test);
}

TEST_CASE("at ten times the capacity, goodput stays near the capacity") {
    const auto test = [](scenario& cluster) {
        const figures seen = run_steady_overload(cluster, 10, seconds(4));
        CHECK(seen.goodput >= 0.8);
        CHECK(seen.share(seen.unknown) <= 0.01);
    };
    for_each_scenario("10x", uniform_bottlenecks, all_callers, node_and_host, test);
}

TEST_CASE("goodput survives an overload in which one command in 200 bears the whole cost") {
    const auto test_at_2x = [](scenario& cluster) {
        const figures seen = run_steady_overload(cluster, 2, seconds(15));
        CHECK(seen.goodput >= 0.6);
    };
    for_each_scenario("2x", {rare_costly_commands}, all_callers, node_and_host, test_at_2x);
    const auto test_at_10x = [](scenario& cluster) {
        const figures seen = run_steady_overload(cluster, 10, seconds(20));
        CHECK(seen.goodput >= 0.6);
    };
    for_each_scenario("10x", {rare_costly_commands}, all_callers, node_or_host, test_at_10x);
}

TEST_CASE("callers with short timeouts keep a share beside an equal load with long timeouts") {
    const auto test = [](scenario& cluster) {
        constexpr duration warm_up = seconds(12), time = seconds(6);
        const auto [hurried, patient] =
            cluster.offer_pair(cluster.at(1), seconds(10), warm_up + time);
        const double own = cluster.measure(hurried, warm_up, time).goodput;
        const double total =
            own + patient.between(cluster.now() - time, cluster.now()).goodput / cluster.capacity;
        cluster.note("total", total, 2);
        CHECK(total >= 0.8);
        CHECK(own >= 0.3 * total);
        cluster.check_timeouts(hurried);
        cluster.check_timeouts(patient);
        cluster.check_leader_is_stable();
    };
    for_each_scenario("share", uniform_bottlenecks, all_callers, node_or_host, test);
}

TEST_CASE("commands succeed again within three seconds after a burst") {
    const auto test = [](scenario& cluster) {
        const load& burst = cluster.offer(cluster.at(5), seconds(5));
        cluster.run(seconds(5));
        const load& calm = cluster.offer(cluster.at(0.4), seconds(6));
        cluster.complete(calm, seconds(6));
        const double recovery_ms = in_milliseconds(calm.time_to_recover());
        cluster.note("recovery", recovery_ms);
        CHECK(recovery_ms <= 3000);
        cluster.check_timeouts(burst);
        cluster.check_timeouts(calm);
        cluster.check_leader_is_stable();
    };
    for_each_scenario("burst", uniform_bottlenecks, all_callers, node_or_host, test);
}

TEST_CASE("a burst that arrives before any prediction causes no election") {
    const auto test = [](scenario& cluster) {
        const load& burst = cluster.send_at_once({.commands = cluster.commands}, 1000);
        const load& calm = cluster.offer(cluster.at(0.4), seconds(10));
        cluster.complete(calm, seconds(10));
        const double recovery_ms = in_milliseconds(calm.time_to_recover());
        cluster.note("recovery", recovery_ms);
        // The commands that are admitted before the first commit add to the burst's backlog.
        CHECK(recovery_ms <= 2 * 1000 * 1000 / cluster.capacity);
        cluster.check_timeouts(burst);
        cluster.check_leader_is_stable();
    };
    for_each_scenario("instant", uniform_bottlenecks, all_callers, node_or_host, test);
}

TEST_CASE("callers at the leader and at a follower share an overloaded cluster") {
    const auto test = [](scenario& cluster) {
        load_plan plan = cluster.at(1);
        plan.caller = 1;
        const load& distant = cluster.offer(plan, seconds(7));
        const double local = run_steady_overload(cluster, 1, seconds(4)).goodput;
        const figures seen = cluster.summarize(distant, cluster.now() - seconds(4), cluster.now());
        CHECK(local + seen.goodput >= 0.8);
        CHECK(std::min(local, seen.goodput) >= 0.1);
        CHECK(seen.share(seen.unknown) <= 0.01);
    };
    // On saturated links, the callers at a follower that the quorum does not need get little.
    for_each_scenario("both", {slow_apply, slow_apply_thread, slow_disk}, {all_callers[1]},
                      node_or_host, test);
}

TEST_CASE("a round trip above the limit for a lasting overload does not reduce the goodput") {
    const bottleneck distant{
        "distant", {milliseconds(4)}, 230, {}, {.link = {0, milliseconds(60)}}};
    const auto test = [](scenario& cluster) {
        CHECK(run_steady_overload(cluster, 2, seconds(4)).goodput >= 0.9);
    };
    for_each_scenario("2x", {distant}, all_callers, {{0}}, test);
}

TEST_CASE("syncs that become slow do not make the batches shrink") {
    // The stall starts an overload. The slow disks could store ten times the offered load.
    const bottleneck disk{"disk", {{}, 1000}, 2400, {}, {.disk = {2'700'000, milliseconds(5)}}};
    const auto slow_down = [](duration sync, duration jitter, double share_min) {
        return [=](scenario& cluster) {
            std::vector<const load*> loads;
            for (const duration timeout : {milliseconds(500), seconds(2), seconds(10), minutes(5)})
                loads.push_back(&cluster.offer(cluster.at(0.1, timeout), seconds(25)));
            cluster.run(seconds(5));
            cluster.disks() = {10'800'000, sync, cluster.now() + milliseconds(800), jitter};
            cluster.run(seconds(20));
            double total = 0;
            for (const load* each : loads) {
                const figures seen = each->between(cluster.now() - seconds(8), cluster.now());
                const double share = seen.goodput / each->plan.per_second;
                cluster.note("share", share, 2);
                CHECK(share >= share_min * 0.6);
                total += share;
            }
            CHECK(total >= 4 * share_min);
        };
    };
    for_each_scenario("slow-sync", {disk}, all_callers, node_or_host,
                      slow_down(milliseconds(100), {}, 0.9));
    for_each_scenario("varying-sync", {disk}, all_callers, node_or_host,
                      slow_down(milliseconds(50), milliseconds(60), 0.9));
}

TEST_CASE("clients whose shares of a slow disk vary do not mistake each other for slow syncs") {
    const auto test = [](scenario& cluster) {
        const load& steady = cluster.offer(cluster.at(0.5), seconds(20));
        prng random(1);
        for (int step = 0; step < 100; ++step) {
            load_plan burst = cluster.at(3);
            burst.caller = static_cast<u8>(random.below(scenario::client_count));
            cluster.offer(burst, milliseconds(200));
            cluster.run(milliseconds(200));
        }
        const figures seen = cluster.summarize(steady, cluster.now() - seconds(15), cluster.now());
        CHECK(in_milliseconds(seen.median) <= 180);
    };
    for_each_scenario("shifting", {slow_disk}, {once_in_clients}, node_and_host, test);
}

TEST_CASE("the leader's status shows the delay, the rejections and the bottleneck") {
    for (const bottleneck& limit : uniform_bottlenecks) {
        const auto test = [&](scenario& cluster) {
            const auto report = [&] { return cluster.status(cluster.leader()).load; };
            const load& offered = cluster.offer(cluster.at(3), seconds(4));
            cluster.run(seconds(3));
            CHECK(report().overloaded);
            CHECK(std::string(name_of(report().limited_by)) == name_of(limit.reported_as));
            CHECK(in_milliseconds(report().predicted_delay) >= 40);
            CHECK(in_milliseconds(report().predicted_delay) <= 250);
            cluster.run(seconds(4));
            CHECK_FALSE(report().overloaded);
            CHECK((report().limited_by == node_load::bottleneck::none));
            cluster.complete(cluster.offer(cluster.at(0.1), seconds(1)), seconds(1));
            CHECK(report().rejected_commands == offered.between({}, never).rejected);
            const load& burst =
                cluster.send_at_once({.commands = limit.commands, .retries = 0}, 500);
            const u64 unknown = cluster.complete(burst, seconds(3)).unknown;
            CHECK(report().expired_commands == unknown + offered.between({}, never).unknown);
        };
        for_each_scenario("status", {limit}, {all_callers[0], all_callers[1], all_callers[4]},
                          {{0}}, test);
    }
}

TEST_CASE("a busy group does not starve a quiet group on its host") {
    const auto test = [](scenario& cluster) {
        load_plan plan = cluster.at(0.05);
        plan.group = 2;
        const load& quiet = cluster.offer(plan, seconds(7));
        const double busy_goodput = run_steady_overload(cluster, 10, seconds(4)).goodput;
        const figures seen = cluster.summarize(quiet, cluster.now() - seconds(4), cluster.now());
        CHECK(busy_goodput + seen.goodput >= 0.8);
        CHECK(seen.goodput >= 0.05 * 0.8);
        cluster.check_timeouts(quiet);
    };
    for_each_scenario("neighbour", uniform_bottlenecks, all_callers, {{2}, true}, test);
}

TEST_CASE("after a failover with mixed timeouts, a session continues within a second") {
    const bottleneck distant{
        "distant", {microseconds(100)}, 10'000, {}, {.link = {0, milliseconds(5)}}};
    const std::vector<callers> survivors{once_at_follower, in_clients, once_in_clients};
    for (const bool crashes : {false, true}) {
        const auto test = [&](scenario& cluster) {
            const load_plan plan{
                .per_second = 2000, .timeout = seconds(60), .retries = 0, .caller = 0};
            cluster.offer_pair(plan, milliseconds(500), seconds(2));
            cluster.run(seconds(1));
            const node_id former = cluster.leader();
            crashes ? cluster.crash(former) : cluster.isolate(former);
            cluster.run(seconds(1));
            for (int wait = 0; wait < 1000 && (!cluster.leader() || cluster.leader() == former);
                 ++wait)
                cluster.run(milliseconds(10));
            REQUIRE(cluster.leader());

            const load& other = cluster.send_at_once({.timeout = seconds(5), .caller = 1}, 1);
            cluster.finish(other);
            REQUIRE(other.between({}, never).timely == 1);
            const load& next = cluster.send_at_once(plan, 1);
            CHECK(cluster.complete(next).timely == 1);
            const double stall_ms =
                in_milliseconds(next.attempts.back()->ended - other.attempts.back()->ended);
            cluster.note("stall", stall_ms);
            CHECK(stall_ms <= 1000);
        };
        for_each_scenario(crashes ? "crash" : "partition", {distant}, survivors, node_and_host,
                          test);
    }
}

TEST_CASE("after a stall with mixed timeouts, a session continues within a second") {
    // The stall leaves executed commands and commands in doubt in alternation.
    const bottleneck distant{
        "distant", {microseconds(200)}, 5000, {}, {.link = {0, milliseconds(3)}}};
    const auto test = [&](scenario& cluster) {
        load_plan plan{distant.commands, 1000, seconds(10), 3, 1, 0};
        const auto [patient, hurried] = cluster.offer_pair(plan, seconds(2), seconds(6));
        plan.timeout = milliseconds(500);
        const load& hasty = cluster.offer(plan, seconds(6));
        cluster.run(seconds(1));
        cluster.stall_disks(seconds(3));
        cluster.run(seconds(5));
        double goodput = 0;
        for (const load* each : {&patient, &hurried, &hasty})
            goodput += each->between(cluster.now() - seconds(1), cluster.now()).goodput;
        cluster.note("goodput", goodput);
        CHECK(goodput >= 0.9 * 3 * plan.per_second);
    };
    for_each_scenario("mixed-stall", {distant}, {once_at_follower, once_in_clients}, node_or_host,
                      test);
}

TEST_CASE("queues level off during ten minutes of overload") {
    const auto test = [](scenario& cluster) {
        const load& offered = cluster.offer(cluster.at(2), minutes(10));
        const auto peak_during = [&](duration time) {
            queue_sizes peak;
            for (const instant end = cluster.now() + time; cluster.now() < end;) {
                cluster.run(milliseconds(100));
                const queue_sizes sizes = cluster.queues();
                peak = {std::max(peak.unapplied_entries, sizes.unapplied_entries),
                        std::max(peak.operations, sizes.operations),
                        std::max(peak.open_attempts, sizes.open_attempts),
                        std::max(peak.link_bytes, sizes.link_bytes)};
            }
            return peak;
        };
        // A queue that grows steadily is five times as long at the end of the second period.
        const queue_sizes early = peak_during(minutes(2)), late = peak_during(minutes(8));
        CHECK(late.unapplied_entries <= early.unapplied_entries * 3 / 2);
        CHECK(late.operations <= early.operations * 3 / 2);
        CHECK(late.open_attempts <= early.open_attempts * 3 / 2);
        CHECK(late.link_bytes <= early.link_bytes * 3 / 2 + 4096);  // A few messages.
        CHECK(cluster.summarize(offered, cluster.now() - minutes(1), cluster.now()).goodput >= 0.8);
        cluster.note("early-backlog", static_cast<double>(early.unapplied_entries));
        cluster.note("late-backlog", static_cast<double>(late.unapplied_entries));
        cluster.check_timeouts(offered);
        cluster.check_leader_is_stable();
    };
    const bottleneck apply{"apply", {milliseconds(10)}, 100};
    const bottleneck thread{"apply-thread", apply.commands, 100, {}, slow_apply_thread.plan};
    const bottleneck link{"link", {{}, 4000}, 100, {}, {.link = {400'000, milliseconds(1)}}};
    for_each_scenario("memory", {thread}, {at_leader}, {{0}}, test);
    for_each_scenario("memory", {apply}, {once_in_clients}, {{1}}, test);
    for_each_scenario("memory", {link}, {once_at_follower}, {{0}}, test);
}

TEST_CASE("a stall alone rejects nothing") {
    // A stall that is longer than the timeout makes commands expire.
    const auto stall_for = [](duration time, bool stalls_disks) {
        return [=](scenario& cluster) {
            load_plan plan = cluster.at(0.1);
            plan.retries = 0;
            const load& offered = cluster.offer(plan, time + seconds(3));
            cluster.run(seconds(1));
            if (stalls_disks) cluster.stall_disks(time);
            if (!stalls_disks)
                cluster.send_at_once({.commands = {time}, .timeout = seconds(10)}, 1);
            cluster.run(time + seconds(2));
            cluster.finish(offered);
            const figures seen =
                cluster.summarize(offered, offered.attempts[0]->began, cluster.now());
            // A command that the stall has delayed until shortly before its deadline cannot succeed
            // behind the backlog. Its rejection replaces a timeout, and is no false prediction.
            CHECK(std::ranges::none_of(offered.attempts, [&](const attempt* each) {
                return each->code == errc::busy && each->ended - each->began < plan.timeout / 2;
            }));
            if (time < plan.timeout) CHECK(seen.timely == offered.commands);
        };
    };
    for_each_scenario("short-disk-stall", {slow_apply}, all_callers, node_or_host,
                      stall_for(milliseconds(600), true));
    for_each_scenario("long-disk-stall", {slow_apply}, all_callers, node_or_host,
                      stall_for(seconds(2), true));
    for_each_scenario("short-apply-stall", {slow_apply, slow_apply_thread}, all_callers,
                      node_or_host, stall_for(milliseconds(400), false));
    for_each_scenario("long-apply-stall", {slow_apply_thread}, all_callers, node_or_host,
                      stall_for(seconds(2), false));
}

TEST_CASE("a stall rejects nothing although large commands are waiting") {
    const auto test = [](scenario& cluster) {
        const load_plan small{.per_second = 20, .timeout = seconds(5), .retries = 0};
        const load& offered = cluster.offer(small, seconds(6));
        cluster.run(milliseconds(2010));
        cluster.stall_disks(seconds(2));
        const load_plan large{{{}, 500'000}, 50, seconds(5), 0};
        const load& heavy = cluster.offer(large, milliseconds(100));
        cluster.run(seconds(4));
        cluster.finish(offered);
        CHECK(offered.between({}, never).timely == offered.commands);
        CHECK(heavy.between({}, never).timely == heavy.commands);
    };
    for_each_scenario("large-stall", {slow_apply}, all_callers, node_or_host, test);
}

TEST_CASE("a burst that fits well within its timeout succeeds") {
    const auto test = [](scenario& cluster) {
        for (const duration timeout : {seconds(1), seconds(10)}) {
            const auto count = static_cast<u64>(cluster.capacity * in_seconds(timeout) / 2);
            const load_plan plan{.commands = cluster.commands, .timeout = timeout, .retries = 0};
            CHECK(cluster.complete(cluster.send_at_once(plan, count)).timely == count);
            cluster.run(seconds(1));
        }
        cluster.check_leader_is_stable();
    };
    for_each_scenario("fits", uniform_bottlenecks, all_callers, node_or_host, test);
}

TEST_CASE("a burst of 100,000 cheap commands with a long timeout succeeds") {
    // The burst exceeds `operations_max`, which does not count committed commands. It does count
    // all commands in a member's own session, so those callers are left out.
    const std::vector<callers> places{at_leader, in_clients, once_in_clients};
    const bottleneck cheap{
        "apply-thread", {microseconds(50)}, 20'000, {}, {.applies_off_loop = true}};
    const auto test = [](scenario& cluster) {
        const load_plan plan{cluster.commands, 500'000, seconds(60), 0};
        const load& burst = cluster.offer(plan, milliseconds(200));
        CHECK(cluster.complete(burst, milliseconds(201)).timely == 100'000);
        cluster.check_leader_is_stable();
    };
    for_each_scenario("100000", {cheap}, places, node_or_host, test);
}

TEST_CASE("cheap commands that follow costly ones are not rejected") {
    const std::vector<bottleneck> limits{slow_apply, slow_apply_thread};
    const auto test = [](scenario& cluster) {
        const load& costly = cluster.offer(cluster.at(0.8), seconds(2));
        cluster.run(seconds(2));
        cluster.finish(costly);
        // At the cost of the earlier commands, these would take eight seconds.
        const load& cheap = cluster.send_at_once({.retries = 0}, 2000);
        CHECK(cluster.complete(cheap).timely == cheap.commands);
    };
    for_each_scenario("cheap", limits, all_callers, node_or_host, test);
}
