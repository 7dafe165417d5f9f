// Counts the calls through function pointers that a command causes in header-only mode. clang's
// -fsanitize-coverage=trace-pc,indirect-calls reports each such call to the hook below.

#include <doctest/doctest.h>

#include <atomic>
#include <cstdint>
#include <string>

#include <raftkit/exactly_once.hpp>
#include <raftkit/timers.hpp>
#include <raftkit/typed_commands.hpp>

#include <compiled/support/group.hpp>

using namespace node_tests;

namespace {

// A batch is far larger than the number of event-loop iterations that it needs.
constexpr u64 batch_size = 5000;

struct call_site {
    std::uintptr_t address;
    u64 calls;
};
constexpr std::size_t sites_max = 1021;
call_site sites[sites_max];
thread_local u64 calls_on_this_thread = 0;

struct stateless {
    static std::string snapshot() { return {}; }
    static void restore(std::string&&) {}
};
struct echo : stateless {
    static std::string apply(std::string_view command) { return std::string(command); }
};
// A reply with padding is converted when it is forwarded.
struct padded_replies : stateless {
    struct padded {
        char small;
        long large;
    };
    static padded apply(std::string_view) { return {}; }
};
struct add {
    long amount;
};
struct timed_counter {
    using command_set = typed::commands<typed::id<1, add>>;
    long apply(const add& request, const command&) { return sum += request.amount; }
    static instant next_due() { return never; }
    static void on_due(const command&) {}
    long snapshot() const { return sum; }
    void restore(long saved) { sum = saved; }
    long sum = 0;
};

std::atomic<u64> succeeded, slowed_nodes, iterations;

// Delays every event-loop iteration of `node` until the batch has completed. A fast node would
// otherwise use one iteration for each forwarded command. The delay grows, so that a slow disk
// adds few iterations.
template <class Machine>
void slow_down(replicated<Machine>& node) {
    ++slowed_nodes;
    const auto pause = [](const Machine&) {
        sleep_until(monotonic_now() + milliseconds(5 + static_cast<i64>(iterations++ / 4)));
    };
    node.read_local(pause, hang_timeout, [&node](result<void> paused) {
        if (paused && succeeded < batch_size) slow_down(node);
        --slowed_nodes;
    });
}

void check_calls(auto& node, auto& peer, const auto& request) {
    REQUIRE(node.execute(request, hang_timeout));
    calls_on_this_thread = 0;
    const bool executed = node.execute(request, hang_timeout).has_value();
    const u64 calls_of_blocking_caller = calls_on_this_thread;
    CHECK(executed);
    CHECK(calls_of_blocking_caller == 0);

    for (call_site& site : sites) __atomic_store_n(&site.calls, 0, __ATOMIC_RELAXED);
    succeeded = iterations = 0;
    // Commands that a callback submits form one batch. Their timeout rules out `busy`. The delays
    // begin only then, because a late reply would make a follower restart with one command.
    node.execute(request, hang_timeout, [&node, &peer, request](const auto&) {
        slow_down(node);
        slow_down(peer);
        for (u64 i = 0; i < batch_size; ++i)
            node.execute(request, minutes(10), [](const auto& got) { succeeded += got ? 1 : 0; });
    });
    REQUIRE(
        testing_support::eventually([] { return succeeded == batch_size && slowed_nodes == 0; }));

    u64 calls_per_command = 0;
    std::string addresses;
    for (call_site& site : sites) {
        const u64 calls = __atomic_load_n(&site.calls, __ATOMIC_RELAXED);
        calls_per_command += calls / batch_size;
        if (calls >= batch_size) addresses += " " + std::to_string(site.address);
    }
    INFO("pass these call sites to llvm-symbolizer:", addresses);
    CHECK(calls_per_command == 1);
}

template <class Machine>
void check_cluster(const auto& request) {
    const group two(2);
    auto leader = open<Machine>(two.options(1)).value();
    auto follower = open<Machine>(two.options(2)).value();
    keep_leadership(leader, two.options(1));
    check_calls(leader, follower, request);
    if constexpr (detail::keyed_machine<Machine>) check_calls(follower, leader, request);
}

}  // namespace

// NOLINTBEGIN(bugprone-reserved-identifier, readability-identifier-naming)
extern "C" void __sanitizer_cov_trace_pc() {}
extern "C" void __sanitizer_cov_trace_pc_indir(std::uintptr_t) {
    ++calls_on_this_thread;
    const auto address = reinterpret_cast<std::uintptr_t>(__builtin_return_address(0));
    for (std::size_t slot = address;; ++slot) {
        call_site& site = sites[slot % sites_max];
        const std::uintptr_t owner = __sync_val_compare_and_swap(&site.address, 0, address);
        if (owner != 0 && owner != address) continue;
        __atomic_fetch_add(&site.calls, 1, __ATOMIC_RELAXED);
        return;
    }
}
// NOLINTEND(bugprone-reserved-identifier, readability-identifier-naming)

TEST_CASE("the completion is the only indirect call of a string command") {
    check_cluster<echo>(std::string_view("text"));
}

TEST_CASE("the completion is the only indirect call of a typed command with timers") {
    check_cluster<timed_counter>(add{1});
}

TEST_CASE("exactly_once adds no indirect call on the leader or on a follower") {
    check_cluster<exactly_once<padded_replies>>(std::string_view("text"));
    check_cluster<exactly_once<timed_counter>>(add{1});
}
