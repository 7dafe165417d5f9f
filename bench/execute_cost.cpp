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
struct rules : default_policies {};
using bare_node = node<wal, tcp_transport, simple_adapter<counter>, file_snapshots, rules>;

constexpr int in_flight = 64;
constexpr duration patience = seconds(30);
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
    std::latch ended{in_flight};

    bool goes_on(error why) {
        require(why);
        done.fetch_add(1, std::memory_order_relaxed);
        if (monotonic_now() < until) return true;
        ended.count_down();
        return false;
    }
};

struct proposer : proposal {
    proposer() : proposal(&proposer::end) { command = as_bytes(text); }
    void send() {
        deadline = monotonic_now() + patience;
        to->propose(*this);
    }
    static void end(operation& self, error how, byte_span) noexcept {
        auto& mine = static_cast<proposer&>(self);
        if (mine.of->goes_on(how)) mine.send();
    }
    bare_node* to = nullptr;
    load* of = nullptr;
};

void call_back(replicated<counter>& to, load& of) {
    to.execute(text, patience, [&](result<u64> reply) {
        if (of.goes_on(reply.why())) call_back(to, of);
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
detached await(replicated<counter>& to, load& of) {
    for (bool more = true; more;) {
        const result<u64> reply = co_await to.async_execute(text, patience);
        more = of.goes_on(reply.why());
    }
}

error propose_and_wait(bare_node& to) {
    waited<proposal> asked;
    asked.command = as_bytes(text);
    asked.deadline = monotonic_now() + patience;
    asked.waits_for_leader = true;
    to.propose(asked);
    return asked.wait();
}

struct way {
    const char* name;
    std::size_t beside;  // the index in ways_of() of the variant with which this one is compared
    std::function<void(load&)> run;
    std::vector<double> ns{}, ratios{};
};

std::vector<way> ways_of(bare_node& bare, replicated<counter>& handle) {
    return {{"propose and wait", 0,
             [&](load& of) {
                 while (of.goes_on(propose_and_wait(bare))) {
                 }
             }},
            {"execute", 0,
             [&](load& of) {
                 while (of.goes_on(handle.execute(text, patience).why())) {
                 }
             }},
            {"propose, 64 in flight", 2,
             [&](load& of) {
                 std::vector<proposer> clients(in_flight);
                 for (proposer& each : clients) {
                     each.to = &bare;
                     each.of = &of;
                     each.send();
                 }
                 of.ended.wait();
             }},
            {"execute with callback", 2,
             [&](load& of) {
                 for (int i = 0; i < in_flight; ++i) call_back(handle, of);
                 of.ended.wait();
             }},
            {"co_await", 2, [&](load& of) {
                 for (int i = 0; i < in_flight; ++i) await(handle, of);
                 of.ended.wait();
             }}};
}

}  // namespace

int main(int count, char** words) {
    bench::arguments given(count, words);
    const auto rounds = static_cast<int>(given.number("--rounds", 15));
    const std::chrono::duration<double> length(given.number("--seconds", 0.2));
    wal_options log;
    if (given.number("--sync", 1) == 0) log.sync = wal_sync::none_unsafe;
    const std::string where = given.text("--directory", ".");
    if (!given.all_known() || rounds <= 0) return 2;
    bench::print_machine();
    bench::print_load("before");

    const bench::scratch directory(where);
    open_options options;
    options.self(1).member(1, "127.0.0.1:0").data_in(directory.path() + "/handle");
    options.storage = &log;
    auto handle = open<counter, rules>(options).value();
    options.node.bootstrap = handle.members(patience).value();
    log.directory = directory.path() + "/bare";
    bare_node bare(options.node, wal(log), tcp_transport(tcp_options{}), {},
                   file_snapshots(log.directory + "/snap"));
    drive::loop loop(bare);
    require(loop.open().and_then([&] { return loop.start(); }).why());

    std::vector<way> ways = ways_of(bare, handle);
    // The first two rounds are a warm-up and are not measured. During them, each log preallocates
    // its spare segment files.
    for (int round = -2; round < rounds; ++round) {
        for (way& each : ways) {
            const instant begun = monotonic_now();
            load of{begun + length};
            each.run(of);
            if (round < 0) continue;
            each.ns.push_back(static_cast<double>((monotonic_now() - begun).ns) /
                              static_cast<double>(of.done));
            each.ratios.push_back(each.ns.back() / ways[each.beside].ns.back());
        }
    }
    std::printf("ns a command; times that of propose, min / median / max of %d rounds\n", rounds);
    for (const way& each : ways) {
        const bench::spread ratio = bench::spread_of(each.ratios);
        std::printf("%-24s %9.0f   %.2f / %.2f / %.2f\n", each.name, bench::middle_of(each.ns),
                    ratio.low, ratio.middle, ratio.high);
        const way& beside = ways[each.beside];
        if (&beside == &each) continue;
        bench::record({log.sync == wal_sync::none_unsafe ? "without sync" : "durable",
                       "ns a command",
                       bench::better::lower,
                       {each.name, each.ns},
                       {beside.name, beside.ns}});
    }
    bench::print_load("after");
}
