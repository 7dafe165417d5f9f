// A write that finds no free descriptor or disk block waits and is retried. It must not be
// acknowledged early, lost or written twice.

#include <doctest/doctest.h>

#include "support/wal_damage.hpp"

using namespace wal_test;

namespace {

// Log operations of every kind that opens, writes or releases files.
const std::vector<step> all_operations = {append(1, 1, 4, 2000),
                                          vote(2, 3),
                                          append(5, 2, 4, 2000),
                                          peers(2),
                                          append(7, 3, 2, 40),
                                          append(9, 3, 6, 3000),
                                          compact(6, 2),
                                          append(15, 3, 3, 3000),
                                          fence(3),
                                          append(18, 3, 1, 90),
                                          reset(40, 4),
                                          append(41, 4, 5, 3000),
                                          fence(0),
                                          vote(6, 1),
                                          append(46, 6, 5, 3000),
                                          compact(48, 6)};

// Checks that the log loses nothing when the disk call `kind` fails `times` times with errno `os`.
// The check is repeated with the failures starting at the first call, the second call, and so on.
void check_survives_failures(disk_call kind, int os, const char* of, u64 times, u32 together) {
    for (u64 nth = 1;; ++nth) {
        CAPTURE(nth);
        sim_disk disk(nth);
        process node(disk);
        REQUIRE(node.open());
        node.settle();
        disk.fail(kind, nth, os, times, of);
        const u64 before = disk.count(kind);
        for (std::size_t at = 0; at < all_operations.size(); ++at) {
            node.ask(all_operations[at]);
            if (at % together != 0) continue;
            const persisted done = node.commit();
            REQUIRE_FALSE(done.status);
            CHECK(done.upto.value <= node.next_ticket);
            node.now = node.now + milliseconds(30);
            (void)node.wal().tick(node.now);
        }
        node.now = node.now + seconds(10);
        node.settle();
        const persisted last = node.commit();
        REQUIRE_FALSE(last.status);
        CHECK(last.upto.value == node.next_ticket);
        const bool failed = disk.count(kind) - before >= nth;
        const log_model wanted = node.model;
        disk.power_cut();
        disk.clear_faults();
        process again(disk);
        const auto found = again.open();
        REQUIRE(found);
        REQUIRE_FALSE(found->found);
        const auto seen = again.read_back(*found);
        REQUIRE(seen);
        CHECK(seen->same(wanted));
        if (!failed) return;
        REQUIRE(nth < 1000);
    }
}

}  // namespace

TEST_CASE("the log waits for a free descriptor") {
    EXPECT_MARK(wal_waits, check_survives_failures(disk_call::open, EMFILE, "", 3, 1));
    check_survives_failures(disk_call::open, ENFILE, "", 20, 3);
    check_survives_failures(disk_call::sync_directory, EMFILE, "", 3, 1);
}

TEST_CASE("a waiting log asks to be polled again soon, relative to the caller's clock") {
    sim_disk disk(1);
    process node(disk);
    REQUIRE(node.open());
    disk.fail(disk_call::sync_directory, 1, EMFILE, 1000);
    REQUIRE(node.run(append(1, 1, 3, 9000)).upto.value < node.next_ticket);
    for (const instant theirs : {instant{}, node.now, node.now + seconds(3600)}) {
        const instant due = node.wal().runner().idle(theirs);
        CHECK(due > theirs);
        CHECK(due <= theirs + milliseconds(100));
    }
}

TEST_CASE("a compaction submitted while a rotation is waiting leaves a recoverable log") {
    sim_disk disk(1);
    process node(disk);
    REQUIRE(node.open());
    REQUIRE_FALSE(node.run(append(1, 1, 3, 1000)).status);
    disk.fail(disk_call::sync_directory, 1, EMFILE, 3);
    REQUIRE(node.run(append(4, 1, 1, 9000)).upto.value < node.next_ticket);
    node.ask(compact(2, 1));
    for (u32 tenth = 0; tenth < 10; ++tenth) {
        node.now = node.now + milliseconds(100);
        (void)node.wal().tick(node.now);
    }
    CHECK(node.commit().upto.value == node.next_ticket);
    disk.power_cut();
    process again(disk);
    const auto found = again.open();
    REQUIRE(found);
    CHECK_FALSE(found->found);
    CHECK(found->last.index == index_t{4});
}

TEST_CASE("the log waits for free space if a write to preallocated blocks fails with ENOSPC") {
    // A write can fail with ENOSPC on a copy-on-write file system when another process takes the
    // free blocks.
    check_survives_failures(disk_call::write, ENOSPC, "", 3, 1);
    check_survives_failures(disk_call::write, ENOSPC, "", 20, 3);
}

TEST_CASE("a sync that fails with ENOSPC is never retried") {
    sim_disk disk(1);
    process node(disk);
    REQUIRE(node.open());
    disk.fail(disk_call::sync, 1, ENOSPC);
    CHECK(node.run(append(1, 1)).status.code == errc::no_space);
    node.now = node.now + seconds(1);
    CHECK(node.run(append(2, 1)).status.code == errc::no_space);
}

TEST_CASE("a load that finds no descriptor completes later, and writes continue meanwhile") {
    sim_disk disk(1);
    process node(disk);
    REQUIRE(node.open());
    REQUIRE_FALSE(node.run(append(1, 1, 4)).status);
    disk.fail(disk_call::open, 1, EMFILE, 3, "wal-");
    CHECK(node.load(1, 4).status.code == errc::timed_out);  // the load has not completed yet
    CHECK(node.run(append(5, 1)).upto.value == node.next_ticket);
    std::vector<event> answers;
    for (u32 tenth = 0; tenth < 10; ++tenth) {
        node.now = node.now + milliseconds(100);
        (void)node.wal().tick(node.now);
        for (event& each : node.events()) answers.push_back(std::move(each));
    }
    REQUIRE(answers.size() == 1);
    const auto* read = std::get_if<loaded>(&answers[0]);
    REQUIRE(read != nullptr);
    CHECK_FALSE(read->status);
    CHECK(read->entries.size() == 1);
}

TEST_CASE("a waiting log can be closed and keeps its acknowledged entries") {
    sim_disk disk(1);
    {
        process node(disk);
        REQUIRE(node.open());
        REQUIRE_FALSE(node.run(append(1, 1, 4)).status);
        disk.fail(disk_call::write, 1, ENOSPC, 1'000'000);
        CHECK(node.run(append(5, 1)).upto.value == 1);
    }
    disk.power_cut();
    disk.clear_faults();
    process node(disk);
    const auto found = node.open();
    REQUIRE(found);
    CHECK(found->last.index == index_t{4});
}
