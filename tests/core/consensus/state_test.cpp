// Tests of where the core resumes after a restart.

#include <doctest/doctest.h>

#include <support/lone_core.hpp>

using namespace lone_tests;

TEST_CASE("a durable state machine resumes after its applied index at a restart") {
    core::recovered found = joined(3);
    found.hard = {{1}, {}, {9}};
    found.last = {{9}, {1}};
    found.term_runs = {{{1}, {1}}};
    found.restore_skipped = true;
    found.machine_applied = {6};
    lone node(std::move(found));
    CHECK(node.node.status().applied == index_t{6});
    node.node.advance({});
    node.turn();
    REQUIRE(node.loads.size() == 1);
    CHECK(node.loads[0].first == index_t{7});
}
