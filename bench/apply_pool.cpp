// Compares hosts that apply commands on their pool with hosts that apply them on the event loop.
// All hosts run in this process, and sync their logs.
//
//   apply_pool --groups 60 --slow-ms 2500 --seconds 1 --rounds 3 --directory .

#include <algorithm>
#include <latch>
#include <vector>

#include <raftkit/groups.hpp>

#include "support/measure.hpp"

using namespace raftkit;

namespace {

constexpr duration timeout = seconds(60);

// A command is a number of rounds of computation, or minus the milliseconds to sleep.
struct worker {
    void apply(std::string_view command) {
        const i64 amount = std::stoll(std::string(command));
        if (amount < 0) sleep_until(monotonic_now() + milliseconds(-amount));
        for (i64 round = 0; round < amount; ++round) value = prng(value).next();
    }
    std::string snapshot() const { return std::to_string(value); }
    void restore(std::string&& saved) { value = std::stoull(saved); }

    u64 value = 0;
};
using replica_set = std::vector<replicated<worker>>;

struct settings {
    std::string directory;
    u64 groups = 0;
    i64 slow_ms = 0;
    duration length;
};

// Executes a command at the leader, and returns that replica.
replicated<worker>& execute_at_leader(replica_set& group) {
    for (const instant end = monotonic_now() + timeout; monotonic_now() < end;) {
        for (replicated<worker>& replica : group) {
            if (replica.status().role == role_kind::leader && replica.execute("0", timeout))
                return replica;
        }
        sleep_until(monotonic_now() + milliseconds(1));
    }
    std::fprintf(stderr, "apply_pool: a group accepts no commands; check the disk\n");
    std::_Exit(1);
}

struct deployment {
    deployment(const settings& run, const std::vector<u64>& ids, bool uses_pool)
        : directory(run.directory), groups(run.groups) {
        for (const u64 id : ids) {
            host_options options = host_options().self(id).peer(id, "127.0.0.1:0");
            options.data_in(directory.path() + "/" + std::to_string(id));
            options.log = options.spread_leaders = false;
            options.node.close_timeout = {};
            options.node.apply_off_loop = uses_pool;
            hosts.push_back(open_host(options).value());
        }
        for (group_host& host : hosts) {
            for (const u64 id : ids) host.add_peer(id, hosts[id - 1].listening_at()).value();
            for (u64 id = 1; id <= groups.size(); ++id)
                groups[id - 1].push_back(host.open<worker>(group_options(id).members(ids)).value());
        }
        for (replica_set& group : groups) execute_at_leader(group);
    }
    ~deployment() {
        for (group_host& host : hosts) host.stop();
    }

    bench::scratch directory;
    std::vector<group_host> hosts;
    std::vector<replica_set> groups;
};

// Sends one slow command to the first group, while a client writes to the other groups in turn.
// Prints how many of those held an election, and returns their longest write in milliseconds.
double measure_slow_command(const settings& run, bool uses_pool) {
    deployment system(run, {1, 2, 3}, uses_pool);
    std::vector<term_t> terms;
    terms.reserve(run.groups);
    for (replica_set& group : system.groups)
        terms.push_back(execute_at_leader(group).status().term);
    execute_at_leader(system.groups[0])
        .execute(std::to_string(-run.slow_ms), timeout, [](const result<void>&) {});

    duration longest{};
    const instant end = monotonic_now() + milliseconds(run.slow_ms) * 2;
    for (u64 sent = 0; monotonic_now() < end; ++sent) {
        sleep_until(monotonic_now() + milliseconds(5));
        const instant start = monotonic_now();
        execute_at_leader(system.groups[1 + sent % (run.groups - 1)]);
        longest = std::max(longest, monotonic_now() - start);
    }
    unsigned elections = 0;
    for (u64 index = 1; index < run.groups; ++index)
        elections += execute_at_leader(system.groups[index]).status().term != terms[index];
    std::printf("%s: %u other groups held an election\n", uses_pool ? "pool" : "event loop",
                elections);
    return static_cast<double>(longest.ns) / 1e6;
}

struct closed_loop {
    void send(replicated<worker>& group) {
        group.execute(command, timeout, [&](result<void> reply) {
            reply.value();
            ++completed;
            monotonic_now() < end ? send(group) : stopped.count_down();
        });
    }

    std::string command;
    instant end;
    std::latch stopped;
    std::atomic<u64> completed{0};
};

// Returns the commands per second of one host, with 16 in flight per group.
double measure_rate(const settings& run, bool uses_pool, const char* command) {
    deployment system(run, {1}, uses_pool);
    const instant start = monotonic_now();
    const u64 clients = run.groups * 16;
    closed_loop load{command, start + run.length, std::latch(static_cast<std::ptrdiff_t>(clients))};
    for (u64 client = 0; client < clients; ++client)
        load.send(system.groups[client % run.groups][0]);
    load.stopped.wait();
    const duration took = monotonic_now() - start;
    system.hosts[0].stop();  // The last callback may still be using `load`.
    return static_cast<double>(load.completed) * 1e9 / static_cast<double>(took.ns);
}

void compare(const char* name, const char* metric, bench::better direction, int rounds,
             auto measure) {
    std::vector<double> on_pool, on_loop;
    for (int round = 0; round < rounds; ++round) {
        on_pool.push_back(measure(true));
        on_loop.push_back(measure(false));
    }
    std::printf("%s, %s: %.0f on the pool, %.0f on the event loop\n", name, metric,
                bench::middle_of(on_pool), bench::middle_of(on_loop));
    bench::print_and_record({name, metric, direction, {"pool", on_pool}, {"event loop", on_loop}});
}

}  // namespace

int main(int argc, char** argv) {
    bench::arguments args(argc, argv);
    const auto rounds = static_cast<int>(args.number("--rounds", 3));
    const std::vector<unsigned> groups = args.list("--groups", "60");
    if (!bench::within("--groups", groups, 2, 10'000)) return 2;
    const settings run{args.text("--directory", "."),
                       groups[0],
                       static_cast<i64>(args.number("--slow-ms", 2500)),
                       {static_cast<i64>(args.number("--seconds", 1) * 1e9)}};
    if (!args.all_known() || rounds <= 0) return 2;
    bench::print_machine();
    compare("one slow command", "longest write in ms", bench::better::lower, rounds,
            [&](bool uses_pool) { return measure_slow_command(run, uses_pool); });
    compare("computing commands", "commands/s", bench::better::higher, rounds,
            [&](bool uses_pool) { return measure_rate(run, uses_pool, "20000"); });
    compare("empty commands", "commands/s", bench::better::higher, rounds,
            [&](bool uses_pool) { return measure_rate(run, uses_pool, "0"); });
}
