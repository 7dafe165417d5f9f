// Simulates clusters whose hosts are occasionally suspended: the clock stops, connections drop, and
// a suspended leader may be replaced. Lease reads must stay linearizable.

#include <doctest/doctest.h>

#include <support/cluster_runs.hpp>
#include <support/sanitizer.hpp>

using namespace raftkit;
using namespace raftkit::testing;
using namespace cluster_runs;

namespace {

#if RAFTKIT_TEST_SANITIZED
constexpr u64 seeds_default = 20;
#elif defined(NDEBUG)
constexpr u64 seeds_default = 500;
#else
constexpr u64 seeds_default = 30;
#endif

// Returns a simulation plan with many lease reads and few faults other than suspensions. Other
// faults would end most leases before a suspension could affect them.
swarm swarm_with_suspensions(u64 seed) {
    swarm drawn = draw_swarm(seed);
    drawn.sleeps = true;
    drawn.voters = std::max(drawn.voters, 3U);
    drawn.numbers.check_quorum = drawn.numbers.lease_reads = drawn.lease_reads = true;
    drawn.read_every = milliseconds(5);
    drawn.write_every = milliseconds(10);
    drawn.pause_every = seconds(2);
    drawn.heal_every = seconds(5);
    drawn.crash_every = drawn.power_every = drawn.restart_every = drawn.change_every = {};
    drawn.partition_every = drawn.cut_every = {};
    drawn.disk_fault_every = drawn.rot_every = drawn.damage_every = drawn.replace_every = {};
    return drawn;
}

}  // namespace

TEST_CASE("a leader that was replaced while suspended serves no read from its old lease") {
    for (u64 seed = 1; seed <= 5; ++seed) {
        swarm three = swarm_with_suspensions(seed);
        three.voters = 3;
        three.spares = three.dead_at_rest = 0;
        three.wire = {};
        three.disk_max = milliseconds(1);
        three.blocking_log = false;
        three.run_for = seconds(16);
        const fault::pause asleep{{0, true}, seconds(3), true};
        const run_outcome ended =
            run_or_tell(three, admit(three, {{instant{} + seconds(3), asleep},
                                             {instant{} + seconds(7), fault::join{}}}));
        CHECK(ended.ok);
        CHECK(ended.terms > 1);
    }
}

TEST_CASE("a cluster with suspended hosts keeps its invariants, including for lease reads") {
    const seed_range seeds = seeds_from(5'000'001, seeds_default);
    const auto total = run_seeds(seeds, swarm_with_suspensions);
    if (!total) return;
    CHECK(total->reads > seeds.count * 100);
    CHECK(total->performed[fault_kind(fault::pause{}).index()] > seeds.count);
}
