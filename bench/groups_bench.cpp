// Measures hosts that run many Raft groups: their throughput, the cost of idle groups, and the time
// of a restart. README.md describes the cases.
//
//   groups_bench --cases one,many,separate,batching,idle,restart --rounds 8 --directory .

#include <sys/resource.h>

#include <numeric>

#include "groups/deployment.hpp"

namespace {

using namespace bench;
using namespace bench::groups;

struct settings {
    std::string directory;
    int rounds = 0;
    double seconds = 0, warm_up = 0;
    std::vector<unsigned> in_flight;
    u64 busy_groups = 0, in_flight_per_group = 0;
    u64 idle_groups = 0, restart_groups = 0, restart_entries = 0;
    layout defaults;

    layout hosted(std::string name, u64 groups) const {
        layout shape = defaults;
        shape.name = std::move(name);
        shape.groups = groups;
        return shape;
    }
    layout separate(std::string name, u64 groups) const {
        layout shape = hosted(std::move(name), groups);
        shape.is_hosted = false;
        return shape;
    }
};

// The logs of idle groups are small, and large segments would only prolong the set-up.
constexpr u64 idle_segment_bytes = 8U << 20;

void report(const figure& result) {
    std::printf("%s\n", result.name.c_str());
    print_and_record(result);
    std::printf("  median: %.6g", middle_of(result.measured.rounds));
    if (!result.baseline.rounds.empty())
        std::printf(", baseline: %.6g", middle_of(result.baseline.rounds));
    std::printf("\n");
}

void open_and_settle(std::initializer_list<deployment*> systems) {
    for (deployment* const each : systems) {
        each->open_hosts();
        each->open_groups();
    }
    for (deployment* const each : systems) each->wait_until_settled();
}

// Fills in the rounds of `result`. The system that goes first changes with each round.
template <class Measure>
void alternate(const settings& run, figure& result, deployment& system, deployment& baseline,
               Measure measure) {
    result.measured.system = system.shape().name;
    result.baseline.system = baseline.shape().name;
    for (int round = 0; round < run.rounds; ++round) {
        if (round % 2 == 0) result.baseline.rounds.push_back(measure(baseline));
        result.measured.rounds.push_back(measure(system));
        if (round % 2 != 0) result.baseline.rounds.push_back(measure(baseline));
    }
}

// Both systems have `in_flight` commands in progress in total.
void compare_throughput(const settings& run, deployment& system, deployment& baseline,
                        u64 in_flight, double target) {
    const auto measure = [&](deployment& each) {
        const auto clients = static_cast<unsigned>(in_flight / each.shape().groups);
        const load_result load = each.run_closed_loop({clients, run.seconds / 5, run.seconds});
        each.wait_for_disk();
        return load.per_second;
    };
    figure result{
        std::to_string(in_flight) + " in flight", "entries/s", better::higher, {}, {}, target};
    result.parameters = {{"in flight", static_cast<double>(in_flight)}};
    alternate(run, result, system, baseline, measure);
    report(result);
}

// A new log must create its segments. The warm-up lets it grow until it takes snapshots and reuses
// segments, so that the rounds include those costs instead.
void warm_up(const settings& run, deployment& system, u64 in_flight) {
    const auto clients = static_cast<unsigned>(in_flight / system.shape().groups);
    (void)system.run_closed_loop({clients, 0, run.warm_up});
    system.wait_for_disk();
}

void measure_one_group(const settings& run) {
    deployment hosted(run.hosted("one hosted group", 1), run.directory);
    deployment single(run.separate("open()", 1), run.directory);
    open_and_settle({&hosted, &single});
    for (deployment* const each : {&hosted, &single}) warm_up(run, *each, 1024);
    for (const unsigned in_flight : run.in_flight)
        compare_throughput(run, hosted, single, in_flight, 0.85);
    hosted.verify();
    single.verify();
}

void measure_busy_groups(const settings& run, const layout& other, double target) {
    const std::string name = std::to_string(run.busy_groups) + " hosted groups";
    deployment hosted(run.hosted(name, run.busy_groups), run.directory);
    deployment baseline(other, run.directory);
    open_and_settle({&hosted, &baseline});
    const u64 in_flight = run.busy_groups * run.in_flight_per_group;
    for (deployment* const each : {&hosted, &baseline}) warm_up(run, *each, in_flight);
    compare_throughput(run, hosted, baseline, in_flight, target);
    hosted.verify();
    baseline.verify();
}

void measure_many_groups(const settings& run) {
    measure_busy_groups(run, run.hosted("one hosted group", 1), 0.6);
}

void measure_separate_nodes(const settings& run) {
    layout nodes = run.separate(std::to_string(run.busy_groups) + " nodes", run.busy_groups);
    nodes.segment_bytes = std::min<u64>(nodes.segment_bytes, 2U << 20);
    nodes.syncs_inline = true;
    measure_busy_groups(run, nodes, 3);
}

layout idle_layout(const settings& run, const std::string& name, u64 groups) {
    layout shape = run.hosted(name, groups);
    shape.segment_bytes = std::min(shape.segment_bytes, idle_segment_bytes);
    return shape;
}

// Each group executes one command first, so that it has allocated everything that a command needs.
void use_once(deployment& system) {
    (void)system.run_closed_loop({.commands = 1});
    if (system.shape().batches_heartbeats) system.wait_until_idle();
    system.wait_for_disk();
}

void warn_unless_idle(deployment& system, u64 expected) {
    const u64 idle = system.take_census().idle;
    if (idle == expected) return;
    record_warning(system.shape().name + ": " + std::to_string(idle) +
                   " groups were idle instead of " + std::to_string(expected));
}

// Returns the share of a core that each process uses in the next `seconds`.
std::vector<double> cores_used(const deployment& system, double seconds) {
    const std::int64_t start = now_ns();
    const std::vector<double> before = system.cpu_seconds();
    sleep_seconds(seconds);
    std::vector<double> used = system.cpu_seconds();
    const double elapsed = seconds_since(start);
    for (std::size_t at = 0; at < used.size(); ++at) used[at] = (used[at] - before[at]) / elapsed;
    return used;
}

void measure_batching(const settings& run) {
    const u64 groups = run.idle_groups / 5;
    layout unbatched_shape = idle_layout(run, "unbatched", groups);
    unbatched_shape.batches_heartbeats = false;
    deployment batched(idle_layout(run, "batched", groups), run.directory);
    deployment unbatched(unbatched_shape, run.directory);
    open_and_settle({&batched, &unbatched});
    use_once(unbatched);
    use_once(batched);
    figure result{
        std::to_string(groups) + " idle groups", "cores per host", better::lower, {}, {}, 0.2};
    alternate(run, result, batched, unbatched, [&](deployment& each) {
        const std::vector<double> cores = cores_used(each, run.seconds);
        warn_unless_idle(each, each.shape().batches_heartbeats ? groups : 0);
        return std::reduce(cores.begin(), cores.end()) / static_cast<double>(cores.size());
    });
    report(result);
    batched.verify();
    unbatched.verify();
}

void measure_idle_cost(const settings& run, deployment& hosts,
                       const std::vector<double>& empty_bytes) {
    const std::string name = std::to_string(run.idle_groups) + " idle groups";
    figure cpu{name, "cores", better::lower, {"busiest host", {}}, {}, 0.1};
    figure memory{name, "bytes per group", better::lower, {"resident", {}}, {"sizeof", {}}, 1.5};
    for (int round = 0; round < run.rounds; ++round) {
        cpu.measured.rounds.push_back(spread_of(cores_used(hosts, run.seconds)).high);
        std::vector<double> growth = hosts.resident_bytes();
        for (std::size_t at = 0; at < growth.size(); ++at) growth[at] -= empty_bytes[at];
        memory.measured.rounds.push_back(spread_of(growth).high /
                                         static_cast<double>(run.idle_groups));
        memory.baseline.rounds.push_back(group_bytes<counter>());
        warn_unless_idle(hosts, run.idle_groups);
    }
    report(cpu);
    report(memory);
}

void measure_idle_groups(const settings& run) {
    const std::string name = "beside " + std::to_string(run.idle_groups) + " idle groups";
    deployment alone(idle_layout(run, "alone", 1), run.directory);
    open_and_settle({&alone});
    const auto p99_us = [&](deployment& each) {
        return each.run_paced(run.seconds).latency_us[at_p99];
    };
    // The idle hosts keep running while `alone` is measured, and may slow it down. These rounds
    // show its latency without them.
    series undisturbed{"alone, earlier", {}};
    for (int round = 0; round < run.rounds; ++round) undisturbed.rounds.push_back(p99_us(alone));

    deployment crowded(idle_layout(run, name, run.idle_groups), run.directory);
    crowded.open_hosts();
    crowded.wait_for_disk();
    const std::vector<double> empty_bytes = crowded.resident_bytes();
    const std::int64_t start = now_ns();
    crowded.open_groups();
    crowded.wait_until_settled();
    std::printf("creating the groups and balancing their leaders took %.1f s\n",
                seconds_since(start));
    use_once(crowded);
    measure_idle_cost(run, crowded, empty_bytes);

    figure latency{"1000 commands/s", "p99 latency us", better::lower, {}, {}, 2};
    alternate(run, latency, crowded, alone, p99_us);
    report(latency);
    latency.baseline = undisturbed;
    report(latency);
    crowded.wait_until_idle();
    crowded.verify();
    alone.verify();
}

// The groups have one member, because an election timeout would hide the time of the recovery.
void measure_restart(const settings& run) {
    const auto without_peers = [](layout shape) {
        shape.processes = 1;
        shape.takes_snapshots = false;
        return shape;
    };
    const std::string name = std::to_string(run.restart_groups) + " groups";
    deployment hosted(without_peers(run.hosted(name, run.restart_groups)), run.directory);
    deployment single(without_peers(run.separate("one node", 1)), run.directory);
    open_and_settle({&hosted, &single});
    const auto clients = static_cast<unsigned>(run.in_flight_per_group);
    const u64 commands = run.restart_entries / clients + 1;
    const auto all_clients = static_cast<unsigned>(clients * run.restart_groups);
    const load_result grouped = hosted.run_closed_loop({clients, 0, 0, commands});
    const load_result combined = single.run_closed_loop({all_clients, 0, 0, commands});
    if (grouped.acknowledged != combined.acknowledged) fail("the two logs differ in length");
    hosted.wait_for_disk();
    single.wait_for_disk();

    figure result{"restart with " + std::to_string(grouped.acknowledged) + " entries",
                  "ms",
                  better::lower,
                  {},
                  {},
                  4};
    alternate(run, result, hosted, single, [](deployment& each) {
        const double seconds = each.time_restart();
        each.wait_for_disk();
        return seconds * 1000;
    });
    report(result);
}

struct benchmark_case {
    std::string_view name;
    void (*measure)(const settings&);
};
constexpr std::array<benchmark_case, 6> cases{{{"one", measure_one_group},
                                               {"many", measure_many_groups},
                                               {"separate", measure_separate_nodes},
                                               {"batching", measure_batching},
                                               {"idle", measure_idle_groups},
                                               {"restart", measure_restart}}};

// A hundred separate nodes need more descriptors than the usual soft limit of 1,024.
void raise_file_limit() {
    rlimit files{};
    if (::getrlimit(RLIMIT_NOFILE, &files) != 0) return;
    files.rlim_cur = files.rlim_max;
    (void)::setrlimit(RLIMIT_NOFILE, &files);
}

}  // namespace

int main(int argc, char** argv) {
    arguments args(argc, argv);
    settings run;
    run.defaults.spreads_leaders = !args.flag("--no-balancing");
    const auto count = [&](const char* option, unsigned otherwise, unsigned low, unsigned high) {
        const auto value =
            static_cast<unsigned>(std::clamp(args.number(option, otherwise), 0., 1e9));
        if (!within(option, {value}, low, high)) std::_Exit(2);
        return value;
    };
    const char* const all_cases = "one,many,separate,batching,idle,restart";
    const std::vector<std::string> chosen = args.names("--cases", all_cases);
    run.directory = args.text("--directory", ".");
    run.rounds = static_cast<int>(count("--rounds", 8, 1, 1000));
    run.seconds = std::max(args.number("--seconds", 1), 0.01);
    run.warm_up = std::max(args.number("--warm-up", 5), 0.01);
    run.in_flight = args.list("--in-flight", "1,64,1024");
    run.busy_groups = count("--busy-groups", 100, 2, 1000);
    run.in_flight_per_group = count("--in-flight-per-group", 16, 1, 64);
    run.idle_groups = count("--idle-groups", 10'000, 10, 100'000);
    run.restart_groups = count("--restart-groups", 1000, 1, 4000);
    run.restart_entries = count("--restart-entries", 1000, 1, 1'000'000);
    run.defaults.segment_bytes = u64{count("--segment-mib", 64, 1, 1024)} << 20;
    run.defaults.live_log_bytes_max = u64{count("--log-budget-mib", 1024, 1, 1U << 20)} << 20;
    if (!args.all_known() || !within("--in-flight", run.in_flight, 1, in_flight_max)) return 2;

    std::vector<benchmark_case> selected;
    for (const std::string& name : chosen) {
        const auto* const found = std::ranges::find(cases, name, &benchmark_case::name);
        if (found == cases.end()) fail("there is no case " + name + "; choose among " + all_cases);
        selected.push_back(*found);
    }
    raise_file_limit();
    (void)std::setvbuf(stdout, nullptr, _IOLBF, 0);
    print_machine();
    print_load("before");
    for (const benchmark_case& each : selected) {
        const std::int64_t start = now_ns();
        each.measure(run);
        std::printf("the case %s took %.0f s\n\n", each.name.data(), seconds_since(start));
    }
    print_load("after");
}
