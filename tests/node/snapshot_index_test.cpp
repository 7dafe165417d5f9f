// Tests that a snapshot's index is that of the last entry in its state, not of an entry applied
// later.

#include <doctest/doctest.h>

#include <node/support/cluster.hpp>

using namespace node_tests;

TEST_CASE(
    "a snapshot has the index of the last entry in its state, even if more entries are applied") {
    gated_cluster c(1);
    c.start_all();
    c.elect();
    REQUIRE(c.set(1, 1).code == errc::ok);
    const index_t before = c.status(1).applied;
    // The state machine is kept busy with the second command. The snapshot capture and the third
    // command then run together in its next job.
    c.at(1).gate.closed = true;
    set_command second(1, 2), third(1, 3);
    c.node(1).propose(second);
    c.run(milliseconds(5));
    asked<snapshot_ticket> ticket;
    c.node(1).snapshot_now(ticket);
    c.run(milliseconds(5));
    c.at(1).gate.open();
    c.at(1).gate.closed = true;
    c.node(1).propose(third);
    c.run(milliseconds(5));
    REQUIRE_FALSE(third.done());
    c.at(1).gate.open();
    REQUIRE(c.run_until([&] { return ticket.done() && third.done(); }));
    REQUIRE(ticket.ok());
    CHECK(ticket.id.at.index == index_t{before.value + 1});
    // The snapshot ends at the second command, so a restart applies only the third on top of it.
    c.crash(1);
    REQUIRE(c.start(1));
    REQUIRE(c.run_until([&] { return c.status(1).applied.value > before.value + 1; }));
    CHECK(c.values(1).at(1) == 3);
}
