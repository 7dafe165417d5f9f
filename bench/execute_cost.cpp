// Measures the overhead of execute() and co_await over propose(), on one node with a counter as its
// state machine. Disk latency would hide the difference, so `--sync 0` makes the log skip its
// syncs.
//
//   execute_cost --rounds 15 --seconds 0.2 --sync 1 --directory .

#include <functional>
#include <latch>

#include <raftkit/coroutine.hpp>

#include "support/measure.hpp"

using namespace raftkit;

namespace {

struct counter {
    u64 count = 0;
    u64 apply(std::string_view) { return ++count; }
    std::string snapshot() const { return std::to_string(count); }
    void restore(std::string&& copy) { count = std::stoull(copy); }
};
struct bench_policies : default_policies {};
using bare_node = node<wal, tcp_transport, simple_adapter<counter>, file_snapshots, bench_policies>;

constexpr int in_flight = 64;
constexpr duration timeout = seconds(30);
constexpr char command_bytes[128] = {};
constexpr std::string_view text(command_bytes, sizeof command_bytes);

void require(error why) {
    if (!why) return;
    std::fprintf(stderr, "execute_cost: %s\n", to_string(why).c_str());
    std::_Exit(1);
}

// The state that a set of closed-loop clients shares. Each client sends a new command when its
// previous command completes, and stops at the time `until`.
struct load {
    instant until;
    std::atomic<u64> done{0};
    std::latch stopped{in_flight};

    bool count_and_continue(error why) {
        require(why);
        done.fetch_add(1, std::memory_order_relaxed);
        if (monotonic_now() < until) return true;
        stopped.count_down();
        return false;
    }
};

struct proposer : proposal {
    proposer() : proposal(&proposer::on_complete) { command = as_bytes(text); }
    void send() {
        deadline = monotonic_now() + timeout;
        target->propose(*this);
    }
    static void on_complete(operation& self, error why, byte_span) noexcept {
        auto& client = static_cast<proposer&>(self);
        if (client.workload->count_and_continue(why)) client.send();
    }
    bare_node* target = nullptr;
    load* workload = nullptr;
};

void execute_with_callback(replicated<counter>& target, load& workload) {
    target.execute(text, timeout, [&](result<u64> reply) {
        if (workload.count_and_continue(reply.why())) execute_with_callback(target, workload);
    });
}

struct detached {
    struct promise_type {
        detached get_return_object() { return {}; }
        std::suspend_never initial_suspend() { return {}; }
        std::suspend_never final_suspend() noexcept { return {}; }
        void return_void() {}
        void unhandled_exception() { std::abort(); }
    };
};
detached execute_with_await(replicated<counter>& target, load& workload) {
    for (bool more = true; more;) {
        const result<u64> reply = co_await target.async_execute(text, timeout);
        more = workload.count_and_continue(reply.why());
    }
}

error propose_and_wait(bare_node& target) {
    waited<proposal> request;
    request.command = as_bytes(text);
    request.deadline = monotonic_now() + timeout;
    request.waits_for_leader = true;
    target.propose(request);
    return request.wait();
}

struct variant {
    const char* name;
    std::size_t
        baseline;  // the index in make_variants() of the variant with which this one is compared
    std::function<void(load&)> run;
    std::vector<double> ns{}, ratios{};
};

std::vector<variant> make_variants(bare_node& bare, replicated<counter>& handle) {
    return {{"propose and wait", 0,
             [&](load& workload) {
                 while (workload.count_and_continue(propose_and_wait(bare))) {
                 }
             }},
            {"execute", 0,
             [&](load& workload) {
                 while (workload.count_and_continue(handle.execute(text, timeout).why())) {
                 }
             }},
            {"propose, 64 in flight", 2,
             [&](load& workload) {
                 std::vector<proposer> clients(in_flight);
                 for (proposer& each : clients) {
                     each.target = &bare;
                     each.workload = &workload;
                     each.send();
                 }
                 workload.stopped.wait();
             }},
            {"execute with callback", 2,
             [&](load& workload) {
                 for (int i = 0; i < in_flight; ++i) execute_with_callback(handle, workload);
                 workload.stopped.wait();
             }},
            {"co_await", 2, [&](load& workload) {
                 for (int i = 0; i < in_flight; ++i) execute_with_await(handle, workload);
                 workload.stopped.wait();
             }}};
}

}  // namespace

int main(int argc, char** argv) {
    bench::arguments args(argc, argv);
    const auto rounds = static_cast<int>(args.number("--rounds", 15));
    const std::chrono::duration<double> length(args.number("--seconds", 0.2));
    wal_options log;
    if (args.number("--sync", 1) == 0) log.sync = wal_sync::none_unsafe;
    const std::string parent = args.text("--directory", ".");
    if (!args.all_known() || rounds <= 0) return 2;
    bench::print_machine();
    bench::print_load("before");

    const bench::scratch directory(parent);
    open_options options;
    options.self(1).member(1, "127.0.0.1:0").data_in(directory.path() + "/handle");
    options.storage = &log;
    auto handle = open<counter, bench_policies>(options).value();
    options.node.bootstrap = handle.members(timeout).value();
    log.directory = directory.path() + "/bare";
    bare_node bare(options.node, wal(log), tcp_transport(tcp_options{}), {},
                   file_snapshots(log.directory + "/snap"));
    drive::loop loop(bare);
    require(loop.open().and_then([&] { return loop.start(); }).why());

    std::vector<variant> variants = make_variants(bare, handle);
    // The first two rounds are a warm-up and are not measured. During them, each log preallocates
    // its spare segment files.
    for (int round = -2; round < rounds; ++round) {
        for (variant& each : variants) {
            const instant start = monotonic_now();
            load workload{start + length};
            each.run(workload);
            if (round < 0) continue;
            each.ns.push_back(static_cast<double>((monotonic_now() - start).ns) /
                              static_cast<double>(workload.done));
            each.ratios.push_back(each.ns.back() / variants[each.baseline].ns.back());
        }
    }
    std::printf("ns a command; times that of propose, min / median / max of %d rounds\n", rounds);
    for (const variant& each : variants) {
        const bench::spread ratio = bench::spread_of(each.ratios);
        std::printf("%-24s %9.0f   %.2f / %.2f / %.2f\n", each.name, bench::middle_of(each.ns),
                    ratio.low, ratio.middle, ratio.high);
        const variant& baseline_variant = variants[each.baseline];
        if (&baseline_variant == &each) continue;
        bench::record({log.sync == wal_sync::none_unsafe ? "without sync" : "durable",
                       "ns a command",
                       bench::better::lower,
                       {each.name, each.ns},
                       {baseline_variant.name, baseline_variant.ns}});
    }
    bench::print_load("after");
}
