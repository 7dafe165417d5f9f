// Tests of a full copy-on-write disk (btrfs, ZFS), where an overwrite needs new blocks.
// Preallocated files guarantee nothing there, so the log must watch the free space.

#include <doctest/doctest.h>

#include "support/wal_fixture.hpp"

using namespace wal_test;

TEST_CASE("the log rejects entries while votes and compactions still fit on a copy-on-write disk") {
    for (u64 segments = 2; segments < 12; ++segments) {
        CAPTURE(segments);
        sim_disk disk(segments);
        disk.copy_on_write(true);
        process node(disk);
        REQUIRE(node.open());
        node.settle();
        const u64 segment = small_options().segment_bytes;
        disk.set_capacity(disk.used_bytes() + segments * segment);
        u64 index = 1;
        for (u32 round = 0; round < 5; ++round) {
            while (node.wal().ready_for(3000)) {
                REQUIRE(node.run(append(index++, 1, 1, 3000)).upto.value == node.next_ticket);
                node.settle();
                REQUIRE(index < 1000);
            }
            CHECK(*disk.files().free_bytes("/data") > segment / 2);  // a snapshot also fits
            for (u64 term = 0; term < 10; ++term)
                REQUIRE(node.run(vote(node.model.hard.term.value + 1, 1)).upto.value ==
                        node.next_ticket);
            REQUIRE_FALSE(node.run(compact(index - 1, 1)).status);
            node.settle();
        }
        CHECK(index >= 5);
    }
}

TEST_CASE("the log waits without losing data while another process fills the disk") {
    for (u64 room = 0; room < 12'000; room += 512) {
        CAPTURE(room);
        sim_disk disk(room);
        disk.copy_on_write(true);
        process node(disk);
        REQUIRE(node.open());
        node.settle();
        REQUIRE_FALSE(node.run(append(1, 1, 1, 3000)).status);
        disk.set_capacity(disk.used_bytes() + room);
        CHECK_FALSE(node.wal().ready_for(1));
        // These entries were accepted before the node learned that the disk is full.
        for (u64 index = 2; index < 8; ++index)
            REQUIRE_FALSE(node.run(append(index, 1, 1, 3000)).status);
        CHECK(node.commit().upto.value < node.next_ticket);
        disk.set_capacity(sim_disk::unlimited);
        node.now = node.now + seconds(1);
        node.settle();
        CHECK(node.commit().upto.value == node.next_ticket);
        const log_model wanted = node.model;
        disk.power_cut({0, 0});
        process again(disk);
        const auto found = again.open();
        REQUIRE(found);
        const auto seen = again.read_back(*found);
        REQUIRE(seen);
        CHECK(seen->same(wanted));
    }
}

TEST_CASE("the log opens on a copy-on-write disk that another process has filled") {
    sim_disk disk(1);
    disk.copy_on_write(true);
    {
        process node(disk);
        REQUIRE(node.open());
        node.settle();
        REQUIRE_FALSE(node.run(append(1, 1, 1, 3000)).status);
        disk.power_cut({0, 0});
    }
    disk.set_capacity(disk.used_bytes());
    process again(disk);
    const auto found = again.open();
    REQUIRE(found);
    CHECK(found->last.index.value == 1);
    CHECK(again.run(vote(2, 1)).upto.value == again.next_ticket);
}
