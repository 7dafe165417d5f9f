// Simulates a leader that hangs again and again, and a member that returns with a backlog (I-22).

#include <doctest/doctest.h>

#include <raftkit/testing/sim/cluster.hpp>

using namespace raftkit;
using namespace raftkit::testing;

namespace {

// Runs the first `count` seeds for which `generates` is true, and returns the hits of `Mark`.
template <class Mark>
u64 hits_in_seeds(u32 count, bool (*generates)(const swarm&)) {
    const u64 before = raftkit::detail::mark_of<Mark>.hits.load();
    for (u64 seed = 1; count != 0; ++seed) {
        const swarm plan = draw_swarm(seed);
        if (plan.voters < 3 || !generates(plan)) continue;
        --count;
        const run_outcome outcome = cluster(plan).run();
        CHECK_MESSAGE(outcome.ok, "seed ", seed, ": ", outcome.why);
    }
    return raftkit::detail::mark_of<Mark>.hits.load() - before;
}

}  // namespace

TEST_CASE("writes continue although one leader hangs five times") {
    const auto generates = [](const swarm& plan) { return plan.lasting.repeated_hangs != 0; };
    CHECK(hits_in_seeds<marks::sim_leader_hangs_again>(5, generates) >= 4);
}

TEST_CASE("leadership avoids a member that returns with a backlog") {
    const auto generates = [](const swarm& plan) {
        return plan.lasting.returns_with_backlog && plan.machine.apply_thread &&
               !plan.old_members && !plan.machine.witness;
    };
    CHECK(hits_in_seeds<marks::sim_returned_with_backlog>(10, generates) >= 2);
}
