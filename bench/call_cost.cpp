// Measures what a caller pays for using a follower instead of the leader, and for blocking a thread
// per command. Three members run in this process, opened with open() and default options.
//
//   call_cost --in-flight 1024,10240 --payload 128 --threads 256,2560 --rounds 7 --seconds 0.5

#include <latch>
#include <thread>

#include <raftkit/exactly_once.hpp>

#include "support/local_cluster.hpp"
#include "support/measure.hpp"

using namespace raftkit;
using bench::require;

namespace {

constexpr duration timeout = seconds(30);

struct counter {
    u64 count = 0;
    u64 apply(std::string_view) { return ++count; }
    std::string snapshot() const { return std::to_string(count); }
    void restore(std::string&& copy) { count = std::stoull(copy); }
};

struct workload {
    std::string command;
    unsigned callers;
    int rounds;
    duration length;
    duration warm_up;  // A new log prepares its spare segments in this time, which slows its syncs.

    std::string name(const char* callers_are) const {
        return std::to_string(command.size()) + " B, " + std::to_string(callers) + callers_are;
    }
};

// Each caller sends its next command from the callback of the previous one.
struct callback_load {
    void send() {
        node.execute(work.command, timeout, [this](result<u64> reply) {
            require(reply.why());
            ++completed;
            monotonic_now() < until ? send() : stopped.count_down();
        });
    }
    replicated<exactly_once<counter>>& node;
    const workload& work;
    instant until;
    std::latch stopped{work.callers};
    u64 completed = 0;
};

double commands_per_second(replicated<exactly_once<counter>>& node, const workload& work) {
    const instant start = monotonic_now();
    callback_load load{node, work, start + work.length};
    for (unsigned i = 0; i < work.callers; ++i) load.send();
    load.stopped.wait();
    return static_cast<double>(load.completed) * 1e9 /
           static_cast<double>((monotonic_now() - start).ns);
}

void measure_forwarding(const std::string& parent, const workload& work) {
    const bench::scratch directory(parent);
    bench::local_cluster<exactly_once<counter>> members(directory.path() + "/", 3);
    for (const instant until = monotonic_now() + work.warm_up; monotonic_now() < until;)
        commands_per_second(members.follower(), work);
    std::vector<double> direct, forwarded;
    for (int round = 0; round < work.rounds; ++round) {
        if (round % 2 == 0) direct.push_back(commands_per_second(members.leader(), work));
        forwarded.push_back(commands_per_second(members.follower(), work));
        if (round % 2 != 0) direct.push_back(commands_per_second(members.leader(), work));
    }
    const std::string name = work.name(" in flight");
    std::printf("%s: %.0f commands/s at a follower, %.0f at the leader\n", name.c_str(),
                bench::middle_of(forwarded), bench::middle_of(direct));
    bench::print_and_record({name,
                             "commands/s",
                             bench::better::higher,
                             {"follower", forwarded},
                             {"leader", direct},
                             0.85});
}

// Returns the latencies of the calls that began in each round. The threads run for one more round
// afterwards, so that their exit is not measured.
std::vector<bench::histogram> blocking_latencies(replicated<counter>& node, const workload& work) {
    struct sample {
        instant began;
        duration took;
    };
    std::vector<std::vector<sample>> samples(work.callers);
    std::vector<std::thread> threads;
    threads.reserve(work.callers);
    std::latch created(1);
    instant from;
    for (std::vector<sample>& own : samples) {
        threads.emplace_back([&] {
            created.wait();
            const instant until = from + work.length * (work.rounds + 1);
            for (instant began = monotonic_now(); began < until; began = monotonic_now()) {
                require(node.execute(work.command, timeout).why());
                if (began >= from) own.push_back({began, monotonic_now() - began});
            }
        });
    }
    from = monotonic_now() + work.warm_up;
    created.count_down();
    for (std::thread& each : threads) each.join();

    std::vector<bench::histogram> rounds(static_cast<std::size_t>(work.rounds));
    for (const std::vector<sample>& own : samples) {
        for (const sample& each : own) {
            const auto round = static_cast<std::size_t>((each.began - from).ns / work.length.ns);
            if (round < rounds.size()) rounds[round].add(each.took.ns);
        }
    }
    return rounds;
}

void measure_blocking(const std::string& parent, const workload& work) {
    const bench::scratch directory(parent);
    bench::local_cluster<counter> members(directory.path() + "/", 3);
    std::vector<double> medians, tails, rates;
    for (const bench::histogram& round : blocking_latencies(members.leader(), work)) {
        medians.push_back(round.quantile_us(0.5));
        tails.push_back(round.quantile_us(0.99));
        rates.push_back(static_cast<double>(round.count()) * 1e9 /
                        static_cast<double>(work.length.ns));
    }
    const std::string name = work.name(" blocking threads");
    std::printf("%s: %.0f commands/s, p50 %.0f us, p99 %.0f us\n", name.c_str(),
                bench::middle_of(rates), bench::middle_of(medians), bench::middle_of(tails));
    bench::print_and_record(
        {name, "latency us", bench::better::lower, {"p99", tails}, {"p50", medians}, 2.0});
}

}  // namespace

int main(int argc, char** argv) {
    bench::arguments args(argc, argv);
    const std::vector<unsigned> in_flight = args.list("--in-flight", "1024,10240");
    const std::vector<unsigned> threads = args.list("--threads", "256,2560");
    const std::vector<unsigned> payloads = args.list("--payload", "128");
    const auto rounds = static_cast<int>(args.number("--rounds", 7));
    const auto time = [&](const char* name, double otherwise) {
        return duration::from(std::chrono::duration<double>(args.number(name, otherwise)));
    };
    const duration length = time("--seconds", 0.5), warm_up = time("--warm-up", 4);
    const std::string parent = args.text("--directory", ".");
    // A value of 0 skips the measurement.
    if (!args.all_known() || rounds <= 0 || length.ns <= 0 ||
        !bench::within("--in-flight", in_flight, 0, 16'384) ||
        !bench::within("--threads", threads, 0, 16'384) ||
        !bench::within("--payload", payloads, 1, node_options{}.command_bytes_max))
        return 2;
    bench::print_machine();
    bench::print_load("before");
    for (const unsigned bytes : payloads) {
        const std::string text(bytes, 'c');
        for (const unsigned callers : in_flight) {
            if (callers != 0) measure_forwarding(parent, {text, callers, rounds, length, warm_up});
        }
        for (const unsigned callers : threads) {
            if (callers != 0) measure_blocking(parent, {text, callers, rounds, length, warm_up});
        }
    }
    bench::print_load("after");
}
