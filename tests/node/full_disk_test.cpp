// Nodes whose log has no room: they store nothing, stop nobody, and cost their leader little. So do
// those without room for a snapshot.

#include <doctest/doctest.h>

#include <node/support/cluster.hpp>
#include <node/support/store_with_outage.hpp>

#include <raftkit/policy/compaction/combine.hpp>
#include <support/retrying.hpp>

using namespace node_tests;

namespace {

// Nobody asks for a save, and a day's log is to stay.
void keep_long_log(test_node& each) { each.policies().compaction = {}; }

struct endless_log : test_policies {
    compaction::min_of<compaction::trailing, compaction::none> compaction{};
};

}  // namespace

TEST_CASE("a full disk stores nothing, stops nobody, and catches up when there is room") {
    // scenario I126: a follower's full disk; then the leader's own
    cluster c(3, [](node_options& numbers) {
        // What the follower lacks takes several messages, of which all but the first follow on
        // what it could not store.
        numbers.message_bytes_max = numbers.snapshot_chunk_bytes = 4096;
    });
    c.start_all();
    const u64 leader = c.elect();
    const u64 full = leader % 3 + 1;
    REQUIRE(c.set(1, 1).code == errc::ok);
    c.at(full).disk.full = true;
    const index_t before = c.status(full).last;
    for (u32 i = 2; i <= 200; ++i) CHECK(c.set(i, i).code == errc::ok);
    const u64 sent = c.at(leader).heard.sent;
    c.run(seconds(5));
    CHECK(c.status(full).last == before);
    CHECK(c.at(full).heard.prepare_failures == 3);  // told once
    CHECK(c.at(leader).heard.sent - sent < 1000);   // fifty heartbeats, and what follows on each
    CHECK(c.status(full).leader.value == leader);   // it is heard, and hears: nobody campaigns
    CHECK(c.status(leader).term == c.status(full).term);
    c.at(full).disk.full = false;
    CHECK(c.run_until([&] { return c.values(full).size() == 200; }));

    c.at(leader).disk.full = true;
    CHECK(c.set(9, 9).code == errc::busy);
    c.at(leader).disk.full = false;
    CHECK(c.set(9, 9).code == errc::ok);
}

TEST_CASE(
    "a full disk whose log has a tail of its own does not have everything sent again and again") {
    cluster c(3, [](node_options& numbers) {
        numbers.message_bytes_max = numbers.snapshot_chunk_bytes = 4096;
    });
    c.start_all();
    const u64 full = c.elect();
    c.cut_off(full);
    std::vector<std::unique_ptr<set_command>> lost;
    for (u32 i = 0; i < 400; ++i) {
        lost.push_back(std::make_unique<set_command>(i, i));
        c.at(full).up->propose(*lost.back());
    }
    REQUIRE(c.run_until([&] { return c.leader() != 0 && c.leader() != full; }));
    const u64 leader = c.leader();
    for (u32 i = 0; i < 200; ++i) REQUIRE(c.set(i, i).code == errc::ok);
    c.at(full).disk.full = true;
    c.cut_off(full, false);
    const u64 sent = c.at(leader).heard.sent;
    c.run(seconds(5));
    CHECK(c.at(leader).heard.sent - sent < 1000);
    c.at(full).disk.full = false;
    CHECK(c.run_until([&] { return c.values(full).size() == 200; }));
}

TEST_CASE("a batch asks the log for room a few times, and still takes exactly what fits") {
    for (const u32 fitting : {17U, 100U, 499U, 5000U}) {
        cluster c(1);
        c.start_all();
        const u64 leader = c.elect();
        std::vector<std::unique_ptr<set_command>> wishes;
        for (u32 i = 0; i < 500; ++i) {
            wishes.push_back(std::make_unique<set_command>(i, i));
            c.at(leader).up->propose(*wishes.back());
        }
        wishes[10]->deadline = c.now;  // what is a proposal's own is still judged
        plain_disk& disk = c.at(leader).disk;
        disk.room = fitting * record_bytes(static_cast<u32>(wishes[0]->command.size()));
        disk.room_questions = 0;
        c.poll();
        if (fitting == 5000) CHECK(disk.room_questions < 20);
        c.run(milliseconds(10));
        u32 taken = 0;
        for (const auto& wish : wishes) taken += wish->ok();
        CHECK(taken == std::min(fitting, 499U));
        CHECK(wishes[10]->how.detail == u64(errc::timed_out));
    }
}

TEST_CASE("what one turn takes for the log has to fit together") {
    // each of them alone would
    cluster c(1);
    c.start_all();
    const u64 leader = c.elect();
    std::vector<std::unique_ptr<set_command>> wishes;
    for (u32 i = 0; i < 20; ++i) {
        wishes.push_back(std::make_unique<set_command>(i, i));
        c.at(leader).up->propose(*wishes.back());
    }
    const u32 each = record_bytes(static_cast<u32>(wishes[0]->command.size()));
    c.at(leader).disk.room = 4 * each;
    CHECK(c.run_until([&] { return wishes.back()->done(); }));
    c.run(milliseconds(10));
    u32 taken = 0;
    for (const auto& wish : wishes) taken += wish->ok();
    CHECK(taken == 4);
    CHECK(wishes.back()->how.code == errc::busy);
    CHECK(c.set(9, 9).code == errc::ok);  // what is written needs no more room
}

TEST_CASE("a full log has the state saved, lets go what that covers, and takes entries again") {
    // The log's disk has room for a hundred entries; its policy would keep all thousand.
    cluster c(1, [](node_options& numbers) { numbers.snapshot_free_min = ~u64{0}; });
    c.prepare = keep_long_log;
    c.at(1).shelf = memory_snapshots(1u << 30);
    c.start_all();
    c.elect();
    c.at(1).disk.entries_max = 100;
    for (u32 i = 0; i < 1000; ++i) {
        CAPTURE(i);
        REQUIRE(c.run_until(
            [&] { return testing_support::succeeded(c.set(i % 10, i), {errc::busy}); }));
    }
    CHECK(c.status(1).snapshots_saved >= 9);
    CHECK(c.status(1).snapshots_saved <= 11);
}

TEST_CASE_TEMPLATE("a full log accepts entries soon after its snapshot store has recovered", Store,
                   store_with_outage, store_on_own_disk) {
    basic_cluster<host_with_outage<memory_host<>, Store>> c(1);
    c.prepare = [](auto& each) { each.policies().compaction = {}; };
    c.start_all();
    c.elect();
    c.at(1).disk.entries_max = 100;
    SUBCASE("the store fails") { c.at(1).outage = errc::io; }
    SUBCASE("the store is full") { c.at(1).outage = errc::no_space; }
    const u32 delay_seconds = c.at(1).outage == errc::io ? 4 : 10;
    for (u32 second = 0; second < 400; ++second) {
        (void)testing_support::succeeded(c.set(1, second), {errc::busy});
        c.run(seconds(1));
    }
    REQUIRE(c.set(1, 1).code == errc::busy);
    CHECK(c.status(1).snapshots_failed < 400 / delay_seconds);
    c.at(1).outage = errc::ok;
    c.run(seconds(delay_seconds + 1));
    CHECK(c.set(1, 1).code == errc::ok);
}

TEST_CASE("a full log goes on without what an older snapshot would need, if nothing else is left") {
    cluster c(1);
    c.prepare = keep_long_log;
    c.at(1).shelf = memory_snapshots(1u << 30);
    c.start_all();
    c.elect();
    asked<snapshot_ticket> early, late;
    REQUIRE(c.set(1, 1).code == errc::ok);
    c.node(1).snapshot_now(early);
    REQUIRE(c.run_until([&] { return early.done(); }));
    for (u32 i = 0; i < 50; ++i) REQUIRE(c.set(i, i).code == errc::ok);
    c.node(1).snapshot_now(late);
    REQUIRE(c.run_until([&] { return late.done(); }));
    c.at(1).disk.entries_max = 40;
    CHECK(c.run_until([&] { return testing_support::succeeded(c.set(1, 2), {errc::busy}); }));
    CHECK(c.status(1).snapshots_saved == 2);
}

TEST_CASE("a log that is kept for ever is kept on a full disk, too") {
    basic_cluster<memory_host<endless_log>> c(1);
    c.at(1).shelf = memory_snapshots(1u << 30);
    c.start_all();
    c.elect();
    c.at(1).disk.entries_max = 100;
    while (c.set(1, 1).code == errc::ok) REQUIRE(c.at(1).disk.entries.size() <= 100);
    c.run(seconds(1));
    CHECK(c.set(1, 1).code == errc::busy);
    CHECK(c.status(1).first == index_t{1});
}

TEST_CASE(
    "a follower without space for an install compacts its log and retries within the back-off") {
    cluster c(3, [](node_options& options) {
        options.snapshot_backoff_max = seconds(2);
        options.snapshot_free_min = 0;
    });
    c.start_all();
    const u64 leader = c.elect();
    c.run(milliseconds(300));
    const u64 small = c.follower();
    c.crash(small);
    c.at(small).shelf = memory_snapshots(1000);
    REQUIRE(c.start(small).why().code == errc::ok);
    for (u32 i = 0; i < 10; ++i) REQUIRE(c.set(1, i).code == errc::ok);
    const index_t applied = c.status(leader).applied;
    REQUIRE(c.run_until([&] { return c.status(small).applied == applied; }));
    c.cut_off(small);
    for (u32 i = 0; i < 120; ++i) REQUIRE(c.set(i, i).code == errc::ok);
    asked<snapshot_ticket> ticket;
    c.node(leader).snapshot_now(ticket);
    REQUIRE(c.run_until([&] { return ticket.ok(); }));
    c.run(milliseconds(50));
    CHECK(c.status(small).first.value == 1);
    c.cut_off(small, false);
    c.run(seconds(60));
    CHECK(c.status(small).first.value == applied.value + 1);
    CHECK(c.at(small).heard.failed >= 15);
}

TEST_CASE("a snapshot that does not fit is told on both sides, and tried more and more seldom") {
    cluster c(3);
    c.start_all();
    const u64 leader = c.elect();
    c.run(milliseconds(300));
    const u64 small = c.follower();
    c.crash(small);
    for (u32 i = 0; i < 120; ++i) REQUIRE(c.set(i, i).code == errc::ok);
    asked<snapshot_ticket> ticket;
    c.node(leader).snapshot_now(ticket);
    REQUIRE(c.run_until([&] { return ticket.ok(); }));
    c.run(milliseconds(50));
    const u64 bytes = c.status(leader).snapshot_bytes;
    c.at(small).shelf = memory_snapshots(bytes - 1);
    REQUIRE(c.start(small).why().code == errc::ok);

    const recorder& heard = c.at(small).heard;
    REQUIRE(c.run_until([&] { return heard.failed == 1; }));
    CHECK(heard.last_failed.use == bulk_use::receive);
    CHECK(heard.last_failed.why.code == errc::no_space);
    CHECK(heard.last_failed.at == ticket.id.at);
    CHECK(heard.last_failed.peer.value == leader);
    CHECK(heard.last_failed.bytes_total == bytes);
    REQUIRE(c.run_until([&] { return !c.at(leader).heard.answers.empty(); }));
    CHECK(c.at(leader).heard.answers[0] == install_status::cancelled);
    c.run(seconds(60));
    CHECK(heard.failed >= 4);
    CHECK(heard.failed <= 7);  // after 1, 2, 4, 8, 16 and 30 s

    c.crash(small);
    c.at(small).shelf = memory_snapshots();
    REQUIRE(c.start(small).why().code == errc::ok);
    CHECK(c.run_until([&] { return c.status(small).applied == c.status(leader).applied; }));
}
