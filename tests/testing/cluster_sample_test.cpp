// A few seeds of the simulator, for the default tier. cluster_test.cpp runs many more in CI.

#include <doctest/doctest.h>

#include <support/cluster_runs.hpp>

TEST_CASE("a sample of simulated clusters is safe, linearizable and live") {
    raftkit::u64 committed = 0;
    for (raftkit::u64 seed = 1; seed <= 12; ++seed)
        committed += cluster_runs::run_or_tell(raftkit::testing::draw_swarm(seed)).committed;
    CHECK(committed > 1000);
}
