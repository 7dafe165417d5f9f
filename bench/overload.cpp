// Measures the useful work of a service whose callers offer more than it can do. Each measurement
// starts three member processes, measures their capacity, and then sends an open-loop load.
// methods.md describes the scenarios. The lists of the options are combined in every way.
//
//   overload [--scenario steady|share|burst|failover|memory] [--bottlenecks apply,disk,link,mixed]
//            [--callers leader,leader-once,follower,remote,remote-once] [--members node,host]
//            [--loads 2,10] [--warm-up 2] [--seconds 3] [--directory DIR]

#include <cmath>
#include <future>
#include <optional>

#include "overload/testbed.hpp"

namespace bench::overload {
namespace {

using open_loop::now_seconds;
using open_loop::report;
using open_loop::stream;

// Each of these has a capacity of about 500 commands per second, and `mixed` of 1,000.
constexpr std::array<workload, 4> bottlenecks{{
    {.name = "apply", .apply_seconds = 0.002},
    {.name = "disk", .payload_bytes = 2000, .disk_seconds_per_byte = 1e-6},
    {.name = "link", .payload_bytes = 2000, .link_seconds_per_byte = 1e-6},
    {.name = "mixed", .apply_seconds = 0.001, .heavy_one_in = 200},
}};
// A failover needs no bottleneck. A session that stalls pays for commits, so they take 10 ms.
constexpr workload slow_commits{.name = "slow commits", .sync_seconds = 0.01};

constexpr std::array<caller_kind, 5> callers{{
    {"leader", place::leader, false},
    {"leader-once", place::leader, true},
    {"follower", place::follower, true},
    {"remote", place::remote, false},
    {"remote-once", place::remote, true},
}};

struct measurement {
    setup chosen;
    double load = 0;  ///< The offered load, as a multiple of the capacity.
    double warm_up = 0, seconds = 0;
    std::string directory;

    std::string system() const {
        return std::string(chosen.work.name) + ", " + std::string(chosen.caller.name) +
               (chosen.is_hosted ? ", host" : ", node");
    }
    /// Returns a stream of `per_second` commands that lasts for the warm-up and the measured time.
    stream steady(double per_second) const {
        return {.per_second = per_second,
                .until = warm_up + seconds,
                .measure_from = warm_up,
                .heavy_one_in = chosen.work.heavy_one_in};
    }
    void publish(const char* scenario, const std::string& metric, better direction, double value,
                 std::optional<double> target = {}) const {
        const std::string name = scenario + (" at load " + json::number(load));
        record({name, metric, direction, {system(), {value}}, {}, target, {{"load", load}}});
        const bool missed =
            target && (direction == better::higher ? value < *target : value > *target);
        const int decimals = value < 10 && value != std::floor(value) ? 2 : 0;
        std::printf("  %s %.*f%s", metric.c_str(), decimals, value, missed ? " (MISSED)" : "");
    }
};

constexpr raftkit::duration long_timeout = raftkit::seconds(60);

raftkit::error call(const open_loop::sender& send) {
    const auto reply = std::make_shared<std::promise<raftkit::error>>();
    send(0, long_timeout, [reply](raftkit::error why) { reply->set_value(why); });
    return reply->get_future().get();
}

/// Returns the commands of weight 1 that the leader completes per second. They are all sent at
/// once. With a fixed number in flight, the leader would be idle while its followers apply the
/// previous batch.
double measure_capacity(const testbed& cluster) {
    const double capacity = cluster.leader().run([](const participant& own) {
        constexpr int commands = 400;
        require(call(own.send));  // With exactly_once, this enables request ids.
        std::atomic<int> completed{0};
        const double began = now_seconds();
        for (int sent = 0; sent < commands; ++sent) {
            own.send(1, long_timeout, [&completed](raftkit::error why) {
                require(why);
                ++completed;
            });
        }
        while (completed < commands) open_loop::sleep_seconds(0.001);
        return commands / (now_seconds() - began);
    });
    // A follower may still be applying those commands.
    (void)cluster.caller().run([](const participant& own) {
        require(call(own.send));
        return true;
    });
    std::printf("  capacity %.0f/s", capacity);
    return capacity;
}

template <std::size_t Count>
void start_load(const testbed& cluster, const std::array<stream, Count>& streams) {
    cluster.caller().start([streams](const participant& own) {
        std::array<report, Count> reports;
        std::ranges::copy(open_loop::run({streams.begin(), streams.end()}, own.send),
                          reports.begin());
        return reports;
    });
}

template <std::size_t Count>
std::array<report, Count> run_load(const testbed& cluster, const std::array<stream, Count>& load) {
    start_load(cluster, load);
    return cluster.caller().receive<std::array<report, Count>>();
}

/// Publishes the figures that must hold in every overload.
void publish_health(const measurement& run, const char* scenario, const testbed& cluster,
                    const report& seen) {
    const workload& work = run.chosen.work;
    const double longest_command_ms = 1000 * work.apply_seconds * work.heavy_one_in;
    run.publish(scenario, "timeout lateness ms", better::lower, 1000 * seen.lateness,
                50 + longest_command_ms);
    run.publish(scenario, "elections", better::lower, static_cast<double>(cluster.elections()), 0);
    std::printf("\n");
    if (seen.abandoned != 0)
        record_warning(run.system() + ": some attempts never completed, so the lateness is higher");
    if (seen.lag > 0.25)
        record_warning(run.system() + ": the generator fell behind; run it again on an idle host");
}

void measure_steady(const measurement& run) {
    const testbed cluster(run.chosen, run.directory);
    const double capacity = measure_capacity(cluster);
    const report seen = run_load<1>(cluster, {run.steady(run.load * capacity)})[0];

    const bool is_uniform = run.chosen.work.heavy_one_in == 1, is_overload = run.load >= 2;
    const auto target_if = [](bool applies, double value) {
        return applies ? std::optional(value) : std::nullopt;
    };
    const double attempts = std::max(seen.attempts, 1.0);
    run.publish("steady", "goodput / capacity", better::higher, seen.goodput / capacity,
                target_if(is_overload, is_uniform ? 0.8 : 0.6));
    run.publish("steady", "p50 ms", better::lower, seen.latency_us[at_p50] / 1000,
                target_if(run.load == 2, 250));
    run.publish("steady", "p99 ms", better::lower, seen.latency_us[at_p99] / 1000);
    run.publish("steady", "rejected %", better::lower, 100 * seen.rejected / attempts);
    run.publish("steady", "unknown %", better::lower, 100 * seen.unknown / attempts,
                target_if(is_uniform, 1));
    publish_health(run, "steady", cluster, seen);
}

void measure_share(const measurement& run) {
    const testbed cluster(run.chosen, run.directory);
    const double capacity = measure_capacity(cluster);
    const stream hurried = run.steady(run.load * capacity / 2);
    stream patient = hurried;
    patient.timeout = 10;
    patient.from = 0.5 / patient.per_second;  // The two streams alternate.
    const auto [first, second] = run_load<2>(cluster, {hurried, patient});

    const double goodput = first.goodput + second.goodput;
    run.publish("share", "goodput / capacity", better::higher, goodput / capacity);
    run.publish("share", "share of the short timeouts", better::higher,
                first.goodput / std::max(goodput, 1.0), 0.3);
    publish_health(run, "share", cluster, first);
}

// The warm-up is the burst.
void measure_burst(const measurement& run) {
    const testbed cluster(run.chosen, run.directory);
    const double capacity = measure_capacity(cluster);
    stream burst = run.steady(run.load * capacity), calm = run.steady(0.4 * capacity);
    burst.measure_from = 0;
    burst.until = calm.from = run.warm_up;
    const auto [during, after] = run_load<2>(cluster, {burst, calm});

    run.publish("burst", "recovery s", better::lower, std::max(after.last_failure - calm.from, 0.0),
                3);
    publish_health(run, "burst", cluster, during.lateness > after.lateness ? during : after);
}

// The leader freezes when the warm-up ends. Its connections stay open, as after a power failure, so
// the commands with the short timeout expire before the election.
void measure_failover(const measurement& run) {
    setup one_session = run.chosen;
    one_session.remote_clients = 1;
    const testbed cluster(one_session, run.directory);
    stream hurried = run.steady(run.load * 1000), patient = hurried;
    hurried.timeout = 0.5;
    patient.timeout = 60;
    patient.from = 0.5 / patient.per_second;
    hurried.retries = patient.retries = 0;

    const double stall = cluster.caller().run([hurried, patient, ports = cluster.ports(),
                                               leader = cluster.leader().id()](const auto& own) {
        const participant other = connect_clients(slow_commits, ports, 1);
        // The process is killed after the measurement, so the thread need not finish.
        std::thread([=, &own] { (void)open_loop::run({hurried, patient}, own.send); }).detach();
        open_loop::sleep_seconds(hurried.measure_from);
        ::kill(leader, SIGSTOP);
        open_loop::sleep_seconds(0.1);
        require(call(other.send));
        const double began = now_seconds();
        require(call(own.send));
        return now_seconds() - began;
    });
    run.publish("failover", "stall of the session s", better::lower, stall, 1);
    std::printf("\n");
}

void measure_memory(const measurement& run) {
    constexpr std::size_t samples = 12;
    const testbed cluster(run.chosen, run.directory);
    const double capacity = measure_capacity(cluster);
    start_load<1>(cluster, {run.steady(run.load * capacity)});
    open_loop::sleep_seconds(run.warm_up);
    std::array<double, samples> mib{};
    std::printf("  resident MiB of all processes");
    for (double& total : mib) {
        open_loop::sleep_seconds(run.seconds / samples);
        for (const process& each : cluster.processes()) total += each.resident_mib();
        std::printf(" %.1f", total);
    }
    const auto seen = cluster.caller().receive<report>();

    run.publish("memory", "goodput / capacity", better::higher, seen.goodput / capacity);
    run.publish("memory", "final MiB", better::lower, mib.back());
    run.publish("memory", "growth in the last third %", better::lower,
                100 * (mib.back() / mib[samples * 2 / 3 - 1] - 1), 5);
    publish_health(run, "memory", cluster, seen);
}

/// Returns the items of `known` that the list `option` names, or exits.
template <class Known>
auto choose(arguments& given, const char* option, const char* otherwise, const Known& known) {
    std::vector<typename Known::value_type> chosen;
    for (const std::string& name : given.names(option, otherwise)) {
        const auto found = std::ranges::find(known, name, &Known::value_type::name);
        std::string names;
        for (const auto& each : known) names += " " + std::string(each.name);
        if (found == known.end())
            fail((option + (" does not accept '" + name)).append("'; choose from:" + names));
        chosen.push_back(*found);
    }
    return chosen;
}

struct scenario {
    std::string_view name;
    void (*measure)(const measurement&);
    const char* loads;
    double warm_up, seconds;
};
constexpr std::array<scenario, 5> scenarios{{
    {"steady", &measure_steady, "2,10", 2, 3},
    {"share", &measure_share, "2", 12, 4},
    {"burst", &measure_burst, "3", 5, 5},
    {"failover", &measure_failover, "2", 1, 10},
    {"memory", &measure_memory, "2", 2, 600},
}};

struct member_kind {
    std::string_view name;
    bool is_hosted;
};
constexpr std::array<member_kind, 2> member_kinds{{{"node", false}, {"host", true}}};

int run_all(arguments given) {
    const std::vector<scenario> named = choose(given, "--scenario", "steady", scenarios);
    if (named.size() != 1) fail("--scenario accepts only one name");
    const scenario& what = named.front();
    const bool is_failover = what.name == "failover";
    std::vector<workload> workloads = choose(given, "--bottlenecks", "apply", bottlenecks);
    if (is_failover) workloads = {slow_commits};
    const auto kinds = choose(given, "--callers", is_failover ? "follower" : "leader", callers);
    const auto members = choose(given, "--members", "node", member_kinds);
    std::vector<double> loads;
    for (const std::string& each : given.names("--loads", what.loads))
        loads.push_back(std::strtod(each.c_str(), nullptr));
    measurement run{.chosen = {},
                    .warm_up = given.number("--warm-up", what.warm_up),
                    .seconds = given.number("--seconds", what.seconds),
                    .directory = given.text("--directory", ".")};
    if (!given.all_known()) return 2;

    const auto is_valid = [](double load) { return load >= 0.01 && load <= 100; };
    if (!std::ranges::all_of(loads, is_valid)) fail("--loads needs numbers from 0.01 to 100");
    if (!(run.warm_up > 0 && run.seconds > 0)) fail("--warm-up and --seconds must be above 0");
    const auto survives = [](const caller_kind& each) {
        return each.exactly_once && each.at != place::leader;
    };
    if (is_failover && !std::ranges::all_of(kinds, survives))
        fail("a failover needs a session that survives it: use --callers follower,remote-once");

    std::vector<setup> setups;
    for (const member_kind& member : members) {
        for (const workload& work : workloads) {
            for (const caller_kind& caller : kinds)
                setups.push_back({work, caller, member.is_hosted});
        }
    }
    print_machine();
    for (const setup& chosen : setups) {
        for (const double load : loads) {
            run.chosen = chosen;
            run.load = load;
            std::printf("%s, load %g:", run.system().c_str(), load);
            what.measure(run);
        }
    }
    print_load("afterwards");
    return 0;
}

}  // namespace
}  // namespace bench::overload

int main(int argc, char** argv) { return bench::overload::run_all({argc, argv}); }
