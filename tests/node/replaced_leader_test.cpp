// Tests the snapshot transfers of a leader whose only snapshot lists its previous data directory.

#include <doctest/doctest.h>

#include <node/support/site.hpp>

using namespace node_tests;

namespace {

// Node 3 leads on a new disk. Node 2 is down, and will need a snapshot.
struct replaced_leader : site {
    replaced_leader() : site(100) {
        found(1);
        make_leader(1);
        add_voter(4);
        crash(2);
        set_many(50);
        old_snapshot = save(1).at.index;
        REQUIRE(!assign(3, member_role::none));
        wipe(3);
        add_voter(3);
        REQUIRE(!assign(4, member_role::none));
        make_leader(3);
        REQUIRE(status(3).newest_snapshot.at.index == old_snapshot);
    }
    // Returns the index of the snapshot with which node 2 has caught up.
    index_t catch_up() {
        REQUIRE(run_until([&] { return status(2).applied == status(3).last; }));
        return status(2).newest_snapshot.at.index;
    }

    index_t old_snapshot;
};

}  // namespace

TEST_CASE("a replaced leader sends a snapshot that lists its new directory") {
    replaced_leader nodes;
    REQUIRE(nodes.start(2));
    CHECK(nodes.catch_up() > nodes.old_snapshot);
}

TEST_CASE("a replaced leader that cannot save a snapshot sends its old one") {
    replaced_leader nodes;
    nodes.at(3).options.snapshot_free_min = ~u64{0} - 1;
    REQUIRE(nodes.start(3));
    nodes.run(seconds(5));
    nodes.make_leader(3);
    REQUIRE(nodes.start(2));
    CHECK(nodes.catch_up() == nodes.old_snapshot);
}

TEST_CASE("a replaced leader waits for a slow save only while its quorum commits") {
    replaced_leader nodes;
    work_gate& jobs = nodes.at(3).work;
    jobs.closed = true;
    REQUIRE(nodes.start(2));
    REQUIRE(nodes.run_until([&] { return !jobs.waiting.empty(); }));
    jobs.closed = false;  // Only the save remains held back.
    nodes.run(seconds(5));
    CHECK(!nodes.set(1, 1));
    CHECK(nodes.status(2).applied < nodes.old_snapshot);

    nodes.crash(1);
    CHECK(!nodes.set(1, 2));
    CHECK(nodes.catch_up() == nodes.old_snapshot);
}
