// Checks simulation() with typed commands, command versions and timers. The bugs are selected at
// run time, so all runs share one node type.

#include <raftkit/testing/simulation.hpp>

#include <doctest/doctest.h>

#include <chrono>
#include <map>
#include <variant>

#include <raftkit/exactly_once.hpp>
#include <raftkit/timers.hpp>
#include <raftkit/typed_commands.hpp>

namespace {

using namespace raftkit;
using namespace std::chrono_literals;
using testing::simulation_options;
using testing::simulation_report;
namespace use = testing::use;

enum class lease_bug : u8 {
    none,
    global_token,
    global_in_on_due,
    cached_deadline,
    keeps_expired,
    swaps_fields,
    inert
};

struct acquire {
    std::string name;
    std::chrono::milliseconds lease;
    typed::added<1, u32> weight = {};
};
struct release {
    std::string name;
};
struct release_all {};
struct from_the_future {
    typed::added<3, u32> field = {};
};

struct leases {
    using command_set =
        typed::commands<typed::id<1, acquire>, typed::id<2, release>, typed::id<3, release_all, 2>,
                        typed::id<4, from_the_future>>;
    static constexpr u32 commands = 2;
    struct state {
        std::map<std::string, instant> deadlines;
        u64 token = 0, expired = 0, weight = 0, resets = 0;
    };

    std::optional<u64> apply(const acquire& asked, const command& entry) {
        static u64 global = 0;
        if (bug == lease_bug::inert) return {};
        if (!now.deadlines.try_emplace(asked.name, entry.now + asked.lease).second) return {};
        cached = earliest_deadline();
        now.weight += asked.weight.value_or(0);
        return bug == lease_bug::global_token ? ++global : ++now.token;
    }
    bool apply(const release& asked) { return now.deadlines.erase(asked.name) != 0; }
    void apply(const release_all&) {
        now.deadlines.clear();
        ++now.resets;
    }
    void apply(const from_the_future&) {}

    instant earliest_deadline() const {
        instant due = never;
        for (const auto& each : now.deadlines) due = earliest(due, each.second);
        return due;
    }
    instant next_due() const {
        return bug == lease_bug::cached_deadline ? cached : earliest_deadline();
    }
    void on_due(const command& entry) {
        static u64 global = 0;
        if (bug == lease_bug::keeps_expired) return;
        now.expired +=
            std::erase_if(now.deadlines, [&](auto& one) { return one.second <= entry.now; });
        cached = earliest_deadline();
        if (bug == lease_bug::global_in_on_due) now.expired = global += 7;
    }
    state snapshot() const { return now; }
    void restore(state&& saved) {
        now = std::move(saved);
        if (bug == lease_bug::swaps_fields) std::swap(now.expired, now.weight);
    }

    lease_bug bug = lease_bug::none;
    state now{};
    instant cached = never;
};

std::variant<acquire, release, release_all> lease_command(prng& random) {
    const std::string name = "n" + std::to_string(random.below(6));
    if (random.below(50) == 0) return release_all{};
    if (random.below(4) == 0) return release{name};
    acquire made{name, std::chrono::milliseconds(random.between(1, 3000))};
    if (random.below(2) == 0) made.weight = 1;
    return made;
}

// Optionally does not announce this node's features, so that the cluster cannot agree on any.
struct announcing_transport : inproc_transport {
    void announce_program(const core::about& self) noexcept {
        inproc_transport::announce_program(announces ? self : core::about{});
    }
    bool announces = true;
};

// The first `silent_starts` processes do not announce their features.
template <class Machine = leases, class Workload, class... More>
simulation_report simulate_leases(lease_bug bug, Workload workload, u32 silent_starts = 0,
                                  More... more) {
    inproc_hub hub;
    u32 starts = 0;
    simulation_options options{.faults = 8, .print = false, .wait_for_clock = false};
    // The random faults must replace every silent process before a timer can fire.
    if (silent_starts != 0) options.faults = 30;
    options.node.level_after = seconds(1);
    return testing::simulation<Machine>(
        1, workload, more..., options, use::machine([bug] { return leases{bug}; }),
        use::transport([&] {
            return announcing_transport{inproc_transport(hub), ++starts > silent_starts};
        }));
}

void expect_report(const simulation_report& report, bool ok,
                   std::initializer_list<std::string_view> phrases) {
    INFO(report.text);
    CHECK(report.ok == ok);
    for (const std::string_view each : phrases)
        CHECK_MESSAGE(report.text.find(each) != std::string::npos, each);
}

// Feeds a clock_checker with clock entries, each of which is applied as soon as it is appended.
struct checked_clock {
    void add(u64 term, duration real, duration clock, instant due = never) {
        const log_id at{last = last.next(), {term}};
        in.clock.on_leader_polled(at, instant{} + real);
        in.clock.on_applied(at, {instant{} + clock, due, at, {}, false}, instant{} + real);
    }
    testing::simulated::shared in{1, {}, nullptr};
    index_t last;
};

}  // namespace

TEST_CASE("a typed state machine with timers passes, and receives commands of every version") {
    leases::state seen;
    const simulation_report report = simulate_leases(lease_bug::none, lease_command, 0,
                                                     use::invariant("seen", [&](const leases& of) {
                                                         seen = of.now;
                                                         return true;
                                                     }));
    expect_report(report, true, {", timers fired "});
    CHECK(report.timers_fired > 20);
    CHECK(std::min({seen.expired, seen.weight, seen.resets}) > 0);
}

TEST_CASE("retries work together with typed commands and timers") {
    const simulation_report report =
        simulate_leases<exactly_once<leases>>(lease_bug::none, lease_command);
    expect_report(report, true, {});
    CHECK(report.retries > 20);
    CHECK(report.timers_fired > 20);
    expect_report(simulate_leases<exactly_once<leases>>(lease_bug::global_token, lease_command),
                  false, {"The replies to command acquire{\"n"});
}

TEST_CASE("a report shows typed commands, replies and states as text") {
    const auto one_command = [](prng&) { return acquire{"a", 1500ms, 2}; };
    expect_report(simulate_leases(lease_bug::global_token, one_command), false,
                  {"The replies to command acquire{\"a\", 1.5s, 2} (entry "});
    const auto no_token =
        use::invariant("none", [](const leases& of) { return of.now.token == 0; });
    expect_report(simulate_leases(lease_bug::none, one_command, 0, no_token), false,
                  {R"(State: "{{{"a", )", "s}}, 1, 0, 2, 0}\""});

    using testing::simulated::typed_text;
    const byte_span no_value = as_bytes(std::string_view("\0", 1));
    CHECK(typed_text<leases>(as_bytes(typed::encode<leases>(acquire{})), &no_value) == "nullopt");
    CHECK(typed_text<leases>(as_bytes(typed::encode<leases>(release_all{})), nullptr) ==
          "release_all{}");
    CHECK(testing::simulated::value_text(std::tuple(
              lease_bug::global_token, std::variant<int, bool>(true), std::vector{-1, 2}, never)) ==
          "{1, true, {-1, 2}, never}");
}

TEST_CASE("a command of an undeclared version fails the simulation") {
    expect_report(simulate_leases(lease_bug::none, [](prng&) { return from_the_future{1}; }), false,
                  {"The leader rejected the command from_the_future{1}", "version 3"});
}

TEST_CASE("bugs in timers are detected") {
    expect_report(simulate_leases(lease_bug::global_in_on_due, lease_command), false,
                  {"The states after on_due() (entry "});
    expect_report(simulate_leases(lease_bug::cached_deadline, lease_command), false,
                  {"The timers after", "restored the snapshot", "next_due() never"});
    const auto acquire_only = [](prng&) { return acquire{"a", 1s}; };
    expect_report(simulate_leases(lease_bug::keeps_expired, acquire_only), false, {"Busy timer"});
    expect_report(simulate_leases(lease_bug::inert, acquire_only), false, {"had no effect"});
    const auto none_expired =
        use::invariant("none expired", [](const leases& of) { return of.now.expired == 0; });
    expect_report(simulate_leases(lease_bug::none, lease_command, 0, none_expired), false,
                  {"\"none expired\" does not hold", "after on_due()"});
}

TEST_CASE("the report says if timers or command versions could not be checked") {
    expect_report(simulate_leases(lease_bug::none, lease_command, ~u32{0}), true,
                  {"Not checked: timers", "Not checked: commands of a version above 0"});
    expect_report(simulate_leases(lease_bug::none,
                                  [](prng&) {
                                      return acquire{"a", 24h};
                                  }),
                  true, {"Not checked: on_due()"});
}

TEST_CASE("the report says if the fixed steps for timers were skipped") {
    // The fixed steps that precede those for timers start eight processes.
    const simulation_report late = simulate_leases(lease_bug::none, lease_command, 8);
    expect_report(late, true, {"Not checked: timers with idle clients and across a failover"});
    CHECK(late.timers_fired > 0);
    expect_report(simulate_leases(lease_bug::none, [](prng&) { return release_all{}; }), true,
                  {"Not checked: timers with idle clients, because the workload",
                   "Not checked: timers across a failover, because the workload"});
}

TEST_CASE("a restore() that swaps two fields of a typed state is detected") {
    // Only the first command changes either field, so no later command can reveal the swap.
    const auto same_lease = [](prng&) { return acquire{"a", 24h, 5}; };
    expect_report(simulate_leases(lease_bug::swaps_fields, same_lease), false,
                  {"The states after", "restored the snapshot"});
}

TEST_CASE("a failover may lose the time without a leader plus election_timeout_max") {
    for (const duration excess : {duration{}, microseconds(1)}) {
        checked_clock clock;
        clock.add(1, seconds(10), seconds(0));
        const duration killed = seconds(10) + clock.in.options.node.election_timeout_max + excess;
        clock.in.clock.on_leader_killed(instant{} + killed);
        clock.add(2, killed + seconds(3), seconds(0));
        const bool ok = excess == duration{};
        expect_report(clock.in.log.report(), ok, {ok ? "" : "the 3.000000 s without a leader"});
    }
}

TEST_CASE("the replicated clock is compared with real time") {
    checked_clock clock;
    clock.in.clock.expects_punctuality = true;
    clock.add(1, seconds(10), seconds(0));
    clock.add(1, seconds(11), seconds(1));
    clock.add(2, seconds(15), seconds(1), instant{} + seconds(2));  // a failover may lose time
    std::string_view failure;
    SUBCASE("punctual") { clock.add(2, milliseconds(16'100), milliseconds(2101)); }
    SUBCASE("backwards") {
        clock.add(3, seconds(16), milliseconds(999));
        failure = "went backwards";
    }
    SUBCASE("fast") {
        clock.add(3, seconds(16), milliseconds(2002));
        failure = "has gained 0.002000 s";
    }
    SUBCASE("frozen") {
        clock.add(2, seconds(16), seconds(1));
        failure = "has lost 1.000000 s";
    }
    SUBCASE("late") {
        clock.add(2, milliseconds(16'101), milliseconds(2101));
        failure = "0.101000 s late";
    }
    expect_report(clock.in.log.report(), failure.empty(), {failure});
}
