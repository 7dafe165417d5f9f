// Tests that a starting cluster skips the election timeout, but disturbs no leader and no lease.

#include <doctest/doctest.h>

#include <node/support/cluster.hpp>

using namespace node_tests;

namespace {

bool elects_within(cluster& nodes, duration limit) {
    return nodes.run_until([&] { return nodes.leader() != 0; }, limit);
}

}  // namespace

TEST_CASE("a new cluster elects a leader as soon as its last founder has started") {
    for (const u64 size : {2U, 3U, 5U}) {
        for (u64 last = 1; last <= size; ++last) {
            cluster nodes(size);
            for (u64 id = 1; id <= size; ++id) {
                if (id != last) REQUIRE(nodes.start(id));
            }
            nodes.run(milliseconds(410));
            REQUIRE(nodes.start(last));
            REQUIRE(elects_within(nodes, milliseconds(80)));
            CHECK(nodes.status(nodes.leader()).term == term_t{1});
        }
    }
}

TEST_CASE("connections that open while the nodes are still recovering count as well") {
    cluster nodes(3);
    for (u64 id = 1; id <= 3; ++id) nodes.at(id).disk.late = true;
    nodes.start_all();
    for (u64 id = 1; id <= 3; ++id) {
        nodes.run(milliseconds(5));
        REQUIRE(nodes.status(id).phase == node_phase::recovering);
        nodes.at(id).disk.late = false;
        nodes.node(id).storage().release();
    }
    CHECK(elects_within(nodes, milliseconds(80)));
}

TEST_CASE("the first leader is the voter with the highest priority") {
    cluster nodes(3);
    nodes.at(1).options.priority = nodes.at(2).options.priority = 50;
    nodes.start_all();
    REQUIRE(elects_within(nodes, milliseconds(150)));
    CHECK(nodes.leader() == 3);
}

TEST_CASE("a restarted quorum elects a leader early, unless a lease may still be in use") {
    for (const bool leases : {false, true}) {
        cluster nodes(3);
        for (u64 id = 1; id <= 3; ++id) nodes.at(id).options.lease_reads = leases;
        nodes.start_all();
        const u64 old = nodes.elect();
        nodes.crash(old);
        for (u64 id = 1; id <= 3; ++id) {
            if (id != old) REQUIRE(nodes.start(id));
        }
        CHECK(elects_within(nodes, milliseconds(leases ? 990 : 350)) == !leases);
    }
}

TEST_CASE("followers that restart together wait for the heartbeat of their leader") {
    cluster nodes(3);
    nodes.start_all();
    const u64 leader = nodes.elect();
    const term_t term = nodes.status(leader).term;
    nodes.cut_off(leader);
    for (u64 id = 1; id <= 3; ++id) {
        if (id != leader) REQUIRE(nodes.start(id));
    }
    nodes.run(milliseconds(95));
    nodes.cut_off(leader, false);
    nodes.run(seconds(1));
    for (u64 id = 1; id <= 3; ++id) CHECK(nodes.status(id).term == term);
}

TEST_CASE("a starting node that cannot hear the leader does not raise the term") {
    cluster nodes(3);
    for (u64 id = 1; id <= 3; ++id) nodes.at(id).options.first_start_trusted = true;
    bool prevote = true;
    SUBCASE("with PreVote") {}
    SUBCASE("without PreVote") { prevote = false; }
    nodes.start_all();
    const u64 leader = nodes.elect();
    const u64 follower = nodes.follower();
    const term_t term = nodes.status(leader).term;
    nodes.hub.cut({leader}, {follower});
    nodes.at(follower).options.prevote = prevote;
    REQUIRE(nodes.start(follower));
    nodes.run(milliseconds(900));
    CHECK((nodes.status(follower).elections != 0) == prevote);
    for (u64 id = 1; id <= 3; ++id) CHECK(nodes.status(id).term == term);
}
