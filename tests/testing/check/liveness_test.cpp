// What a healed cluster owes beside its state, which safety_test.cpp tells: peace.

#include <doctest/doctest.h>

#include <raftkit/testing/sim/cluster.hpp>
#include <raftkit/testing/sim/nemesis/shrink.hpp>

using namespace raftkit::testing;

TEST_CASE("I-11: a node that turns in a circle while nothing is asked of it is found") {
    swarm drawn = draw_swarm(5);
    CHECK(cluster(drawn).run().ok);
    drawn.defect = sabotage::restless;
    CHECK(cluster(drawn).run().why.find("busy loop") != std::string::npos);
}
