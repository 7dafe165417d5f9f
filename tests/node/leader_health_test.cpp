// Tests that another node takes over from a leader whose disk hangs, lags, is full or is corrupt.

#include <doctest/doctest.h>

#include <node/support/cluster.hpp>

using namespace node_tests;

namespace {

// Returns the reasons that node `id` reported for giving up leadership.
std::vector<error> step_down_reasons(cluster& c, u64 id) {
    std::vector<error> given;
    for (const role_changed& each : c.at(id).heard.roles) {
        if (each.why) given.push_back(each.why);
    }
    return given;
}
u64 wait_for_other_leader(cluster& c, u64 than) {
    REQUIRE(c.run_until([&] { return c.leader() != 0 && c.leader() != than; }));
    return c.leader();
}

}  // namespace

TEST_CASE("a leader whose log hangs transfers leadership, and catches up when its disk recovers") {
    // cockroach #41691, tikv #19626, lavinmq #2151
    cluster c(3);
    c.start_all();
    const u64 hung = c.elect();
    REQUIRE(c.set(1, 1).code == errc::ok);
    c.at(hung).disk.late = true;
    set_command request(2, 2);
    c.node(hung).propose(request);
    const instant from = c.now;
    const u64 next = wait_for_other_leader(c, hung);
    CHECK(c.now - from < c.at(hung).options.election_timeout_max * 2);
    CHECK(c.set(3, 3).code == errc::ok);
    REQUIRE(step_down_reasons(c, hung).size() == 1);
    CHECK(step_down_reasons(c, hung)[0].code == errc::timed_out);
    c.at(hung).disk.late = false;
    c.node(hung).storage().release();
    CHECK(c.run_until([&] { return c.values(hung).size() == 3 && request.done(); }));
    CHECK(request.ok());
    CHECK(c.leader() == next);
}

TEST_CASE("a leader whose log hangs steps down if the transfer fails, and waits for its disk") {
    cluster c(3);
    c.start_all();
    const u64 hung = c.elect();
    c.at(hung).heard.drops_timeout_now = true;  // The transfer target never gets TimeoutNow.
    c.at(hung).disk.late = true;
    set_command request(2, 2);
    c.node(hung).propose(request);
    const u64 next = wait_for_other_leader(c, hung);
    CHECK(step_down_reasons(c, hung).size() == 1);
    CHECK(c.set(3, 3).code == errc::ok);
    // The other nodes become unreachable. The former leader must still not campaign until its hung
    // log write has completed.
    for (u64 id = 1; id <= 3; ++id) {
        if (id != hung) c.cut_off(id);
    }
    const u64 elections = c.status(hung).elections;
    c.run(seconds(30));
    CHECK(c.status(hung).elections == elections);
    c.at(hung).disk.late = false;
    c.node(hung).storage().release();
    CHECK(c.run_until([&] { return c.status(hung).elections > elections; }));
    for (u64 id = 1; id <= 3; ++id) {
        if (id != hung) c.cut_off(id, false);
    }
    CHECK(c.run_until([&] { return c.values(hung).size() == 2; }));
    CHECK(next != hung);
}

TEST_CASE("a leader with a full disk transfers leadership to a node with free space") {
    cluster c(3);
    c.start_all();
    const u64 full = c.elect();
    REQUIRE(c.set(1, 1).code == errc::ok);
    c.at(full).disk.full = true;
    c.run(seconds(5));
    CHECK(c.leader() == full);  // Without writes, a full disk causes no transfer.
    CHECK(c.set(2, 2).code == errc::busy);
    const u64 next = wait_for_other_leader(c, full);
    CHECK(c.set(2, 2).code == errc::ok);
    REQUIRE(step_down_reasons(c, full).size() == 1);
    CHECK(step_down_reasons(c, full)[0].code == errc::no_space);
    // The node whose disk was full does not campaign for a minute, even if the cluster loses its
    // leader.
    c.at(full).disk.full = false;
    REQUIRE(c.run_until([&] { return c.values(full).size() == 2; }));
    const u64 elections = c.status(full).elections;
    c.crash(next);
    CHECK(wait_for_other_leader(c, next) != full);
    CHECK(c.status(full).elections == elections);
}

TEST_CASE("a full leader transfers leadership to a voter on probation that has space again") {
    cluster c(3);
    c.start_all();
    c.elect();
    REQUIRE(c.set(1, 1).code == errc::ok);
    // Each disk in turn is full for a while, so that all members are on probation.
    for (int step_downs = 0; step_downs < 4; ++step_downs) {
        const u64 full = c.leader();
        c.at(full).disk.full = true;
        const instant from = c.now;
        while (c.leader() == full && c.now < from + seconds(10)) {
            REQUIRE(c.set(2, 2).code == errc::busy);
            c.run(milliseconds(100));
        }
        REQUIRE(c.leader() != full);
        wait_for_other_leader(c, full);
        CHECK(c.set(2, 2).code == errc::ok);
        c.at(full).disk.full = false;
        c.run(seconds(2));
    }
}

TEST_CASE(
    "when all disks are full, leadership does not rotate and use up the space reserved for votes") {
    cluster c(3);
    c.start_all();
    c.elect();
    REQUIRE(c.set(1, 1).code == errc::ok);
    for (u64 id = 1; id <= 3; ++id) c.at(id).disk.full = true;
    const term_t before = c.status(1).term;
    u64 refused = 0, read = 0;
    c.tick_length = milliseconds(20);
    for (u32 round = 0; round < 3600 / 5; ++round) {  // One hour in total.
        if (c.leader() != 0) {
            set_command request(2, 2);
            asked<operation> question;
            c.node(c.leader()).propose(request);
            c.node(c.leader()).read(question);
            for (u32 step = 0; step < 20 && !(request.done() && question.done()); ++step) {
                c.now = c.now + milliseconds(10);
                c.poll();
            }
            REQUIRE((request.done() && question.done()));
            refused += request.how.code == errc::busy;
            read += question.ok();
        }
        c.run(seconds(5));
    }
    c.tick_length = milliseconds(1);
    CHECK(c.status(1).term.value - before.value <= 10);
    CHECK(refused > 700);
    CHECK(read > 700);
    REQUIRE(c.leader() != 0);
    const u64 follower = c.follower();
    c.at(c.leader()).disk.full = c.at(follower).disk.full = false;
    CHECK(c.set(3, 3).code == errc::ok);  // A quorum has free space again.
}

TEST_CASE("a leader that cannot read its uncommitted entries stops, and the others take over") {
    cluster c(3);
    c.start_all();
    const u64 corrupt = c.elect(), other = c.follower(), absent = 6 - corrupt - other;
    REQUIRE(c.set(1, 1).code == errc::ok);
    c.cut_off(corrupt);
    set_command request(2, 2);
    c.node(corrupt).propose(request);
    c.run(milliseconds(10));
    c.crash(absent);

    // After a restart the entry is only on disk. The node has the longest log, so it is elected.
    REQUIRE(c.start(corrupt));
    REQUIRE(c.run_until([&] { return c.values(corrupt).size() == 1; }));
    c.at(corrupt).disk.unreadable = {errc::corrupt, 0, "load"};
    c.cut_off(corrupt, false);
    REQUIRE(c.run_until([&] { return c.status(corrupt).role == role_kind::leader; }));
    REQUIRE(c.run_until([&] { return c.node(corrupt).closed(); }));
    CHECK(c.status(corrupt).stop_cause.code == errc::corrupt);
    CHECK(c.at(corrupt).heard.roles.back().role == role_kind::follower);

    REQUIRE(c.start(absent));
    wait_for_other_leader(c, corrupt);
    CHECK(c.set(3, 3).code == errc::ok);
}

TEST_CASE("a follower whose disk was rolled back is reported once, and catches up") {
    cluster c(3);
    c.start_all();
    const u64 leader = c.elect(), follower = c.follower();
    c.run(milliseconds(300));
    plain_disk& disk = c.at(follower).disk;
    const hard_state earlier = disk.hard;
    const u64 last = c.status(follower).last.value;
    c.set_many(20);
    c.run(milliseconds(300));
    c.crash(follower);
    disk.hard = earlier;
    disk.entries.erase(disk.entries.upper_bound(last), disk.entries.end());
    REQUIRE(c.start(follower));
    CHECK(c.run_until([&] { return c.values(follower).size() == 20; }, seconds(1)));
    const std::vector<error>& reports = c.at(leader).heard.rejections;
    REQUIRE(reports.size() == 1);
    CHECK(std::string_view(reports[0].where) == detail::node_errors.rolled_back.where);
    CHECK(reports[0].detail == follower);
}

TEST_CASE("a delayed rejection does not count as a rollback") {
    core::progress peer({2}, {10});
    peer.accept({9});
    CHECK_FALSE(peer.proves_rollback({10}, 7, 7));
    for (int copy = 0; copy < 2; ++copy) CHECK_FALSE(peer.proves_rollback({5}, 7, 7));
    peer.accept({20});
    CHECK_FALSE(peer.proves_rollback({15}, 8, 8));
    CHECK(peer.proves_rollback({20}, 9, 9));
}
