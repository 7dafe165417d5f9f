// Compares typed commands with hand-encoded ones, and measures how late a lease expires. All nodes
// run in this process.
//
//   service_cost --nodes 3 --rounds 15 --seconds 0.3 --directory .

#include <cstring>
#include <latch>
#include <semaphore>

#include <raftkit/timers.hpp>
#include <raftkit/typed_commands.hpp>
#include <raftkit/watch.hpp>

#include "support/local_cluster.hpp"
#include "support/measure.hpp"

using namespace raftkit;
using bench::require;

namespace {

constexpr int in_flight = 1024;
constexpr duration timeout = seconds(30);

struct payment {
    u64 from, to;
    i64 amount;
};
struct accounts {
    i64 pay(const payment& order) {
        balances.at(order.from % balances.size()) -= order.amount;
        return balances.at(order.to % balances.size()) += order.amount;
    }
    std::array<i64, 1024> balances{};
};

struct typed_bank : accounts {
    using command_set = typed::commands<typed::id<1, payment>>;
    static const payment& encode(const payment& order) { return order; }
    i64 apply(const payment& order) { return pay(order); }
    accounts snapshot() const { return *this; }
    void restore(accounts&& saved) { balances = saved.balances; }
};
// The baseline copies the struct's memory, which is the cheapest possible encoding.
struct raw_bank : accounts {
    static std::string_view encode(const payment& order) {
        return as_text(std::as_bytes(std::span(&order, 1)));
    }
    i64 apply(std::string_view bytes) {
        payment order{};
        std::memcpy(&order, bytes.data(), std::min(bytes.size(), sizeof order));
        return pay(order);
    }
    std::string snapshot() const {
        return std::string(as_text(std::as_bytes(std::span(balances))));
    }
    void restore(std::string&& saved) {
        std::memcpy(balances.data(), saved.data(), sizeof balances);
    }
};

struct one_lease {
    using command_set = typed::commands<typed::id<1, duration>>;
    void apply(duration length, const command& entry) { due = entry.now + length; }
    instant next_due() const { return due; }
    void on_due(const command&) { due = never; }
    instant snapshot() const { return due; }
    void restore(instant saved) { due = saved; }
    instant due = never;
};

template <class Machine>
struct cluster : bench::local_cluster<Machine> {
    cluster(const std::string& prefix, u64 size)
        : bench::local_cluster<Machine>(prefix, size, trigger::entries{1'000'000}) {}
};

// Keeps `in_flight` commands in progress until the time `until`.
template <class Bank>
struct load {
    void send() {
        const u64 number = sent.fetch_add(1, std::memory_order_relaxed);
        const payment order{number * 7919, number, static_cast<i64>(number % 100'000)};
        node.execute(Bank::encode(order), timeout, [this](result<i64> balance) {
            require(balance.why());
            monotonic_now() < until ? send() : stopped.count_down();
        });
    }
    replicated<Bank>& node;
    instant until;
    std::atomic<u64> sent{0};
    std::latch stopped{in_flight};
};
template <class Bank>
double commands_per_second(cluster<Bank>& banks, duration length) {
    const instant start = monotonic_now();
    load<Bank> clients{banks.leader(), start + length};
    for (int i = 0; i < in_flight; ++i) clients.send();
    clients.stopped.wait();
    return static_cast<double>(clients.sent) * 1e9 /
           static_cast<double>((monotonic_now() - start).ns);
}

void measure_throughput(const std::string& directory, u64 nodes, int rounds, duration length) {
    cluster<typed_bank> typed_banks(directory + "/typed", nodes);
    cluster<raw_bank> raw_banks(directory + "/raw", nodes);
    std::vector<double> typed_rates, raw_rates;
    // The first two rounds are a warm-up, in which the logs preallocate their segment files.
    for (int round = -2; round < rounds; ++round) {
        const double before = round % 2 == 0 ? commands_per_second(raw_banks, length) : 0;
        const double rate = commands_per_second(typed_banks, length);
        const double baseline = round % 2 == 0 ? before : commands_per_second(raw_banks, length);
        if (round < 0) continue;
        typed_rates.push_back(rate);
        raw_rates.push_back(baseline);
    }
    bench::print_and_record({std::to_string(nodes) + " nodes, 1,024 in flight",
                             "commands/s",
                             bench::better::higher,
                             {"typed", typed_rates},
                             {"hand-encoded", raw_rates},
                             0.95});
    std::printf("  medians: %.0f typed and %.0f hand-encoded commands/s\n",
                bench::middle_of(typed_rates), bench::middle_of(raw_rates));
}

void measure_lateness(const std::string& directory, u64 nodes, int rounds) {
    cluster<one_lease> leases(directory + "/lease", nodes);
    replicated<one_lease>& node = leases.leader();
    std::binary_semaphore expired(0);
    const auto watching = node.watch([&](const watch::event<one_lease>& event) {
        if (event.why == watch::cause::timer) expired.release();
    });
    const auto in_ms = [](duration time) { return static_cast<double>(time.ns) / 1e6; };
    std::vector<double> late, allowed, commits;
    // The rounds below 0 are a warm-up, in which the logs preallocate their segment files.
    for (int round = -2 * rounds; round < rounds; ++round) {
        const duration length = milliseconds(40 + 7 * std::abs(round % 15));
        const instant sent = monotonic_now();
        require(node.execute(length, timeout).why());
        const duration commit = monotonic_now() - sent;
        expired.acquire();
        if (round < 0) continue;
        late.push_back(in_ms(monotonic_now() - (sent + length)));
        commits.push_back(in_ms(commit));
        allowed.push_back(in_ms(node_options{}.heartbeat_interval + commit));
    }
    bench::print_and_record({std::to_string(nodes) + " nodes, expiry of a lease",
                             "ms",
                             bench::better::lower,
                             {"late by", late},
                             {"a heartbeat and a commit", allowed},
                             1.0});
    std::printf("  late by a median of %.2f ms, and by at most %.2f ms; a commit takes %.2f ms\n",
                bench::middle_of(late), bench::spread_of(late).high, bench::middle_of(commits));
}

}  // namespace

int main(int argc, char** argv) {
    bench::arguments args(argc, argv);
    const auto nodes = static_cast<unsigned>(args.number("--nodes", 3));
    const auto rounds = static_cast<int>(args.number("--rounds", 15));
    const std::chrono::duration<double> length(args.number("--seconds", 0.3));
    const std::string parent = args.text("--directory", ".");
    if (!args.all_known() || rounds <= 0 || !bench::within("--nodes", {nodes}, 1, 7)) return 2;
    bench::print_machine();
    bench::print_load("before");
    const bench::scratch directory(parent);
    measure_throughput(directory.path(), nodes, rounds, duration::from(length));
    measure_lateness(directory.path(), nodes, rounds);
    bench::print_load("after");
}
