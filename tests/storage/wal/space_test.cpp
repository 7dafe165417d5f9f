// A full disk: what was acknowledged stays, votes and a compaction still fit, proposals are refused
// before they are accepted, and when there is room again everything goes on.

#include <doctest/doctest.h>

#include "support/wal_fixture.hpp"

using namespace wal_test;

namespace {

wal_options two_spares() {
    wal_options options = small_options();
    options.spare_segments = 2;
    return options;
}

// Work in the background for this long.
void work(process& node, duration time) {
    const instant end = node.now + time;
    while (node.now < end) {
        const instant due = node.wal().tick(node.now);
        if (due > end) break;
        if (due > node.now) node.now = due;
    }
    node.now = end;
}

// Its spares are filled, and nothing else fits.
void open_on_full_disk(process& node, sim_disk& disk) {
    REQUIRE(node.open());
    node.settle();
    disk.set_capacity(disk.used_bytes());
}

}  // namespace

TEST_CASE("while the disk is full proposals are refused, votes and a compaction fit") {
    // scenario I126
    sim_disk disk(1);
    process node(disk, two_spares());
    open_on_full_disk(node, disk);
    u64 index = 1;
    while (node.wal().ready_for(1000)) {
        REQUIRE_FALSE(node.run(append(index++, 1, 1, 1000)).status);
        work(node, seconds(1));
        REQUIRE(index < 100);
    }
    CHECK(index > 10);  // what was filled before is used
    for (u64 term = 2; term < 12; ++term) REQUIRE_FALSE(node.run(vote(term, term % 3 + 1)).status);
    REQUIRE_FALSE(node.run(compact(index - 1, 1)).status);
    // The retired segments are the room that was missing.
    CHECK(node.wal().ready_for(1000));
    REQUIRE_FALSE(node.run(append(index, 12)).status);
}

TEST_CASE("what waits for the disk takes its room, and no longer than it waits") {
    // else many entries would pass where there is room for one
    sim_disk disk(1);
    process node(disk, two_spares());
    open_on_full_disk(node, disk);
    u64 index = 1;
    while (node.wal().ready_for(1000)) {
        node.ask(append(index++, 1, 1, 1000));
        REQUIRE(index < 100);
    }
    CHECK(index > 5);
    REQUIRE_FALSE(node.commit().status);
    // Steady work, as with a log on a thread of its own: something always waits.
    for (u32 round = 0; round < 50; ++round, ++index) {
        REQUIRE_FALSE(node.run(compact(index - 1, 1)).status);
        node.settle();
        REQUIRE(node.wal().ready_for(1000));
        node.ask(append(index, 1, 1, 1000));
    }
}

TEST_CASE("entries are not taken into blocks that nobody has, though no attempt has failed yet") {
    // a burst on a disk that has just become full
    for (u64 room = 0; room < 40'000; room += 512) {
        CAPTURE(room);
        sim_disk disk(1);
        process node(disk);
        REQUIRE(node.open());
        disk.set_capacity(disk.used_bytes() + room);
        u64 index = 1;
        for (; index < 60 && node.wal().ready_for(1000); ++index) {
            REQUIRE_FALSE(node.run(append(index, 1, 1, 1000)).status);
        }
        CHECK(index < 60);
        REQUIRE_FALSE(node.run(vote(2, 1)).status);
        REQUIRE_FALSE(node.run(compact(index - 1, 1)).status);
    }
}

TEST_CASE("when there is room again the log goes on by itself") {
    // what is tried again is to prepare, never a sync that failed
    sim_disk disk(1);
    process node(disk, two_spares());
    open_on_full_disk(node, disk);
    u64 index = 1;
    while (node.wal().ready_for(1000)) {
        REQUIRE_FALSE(node.run(append(index++, 1, 1, 1000)).status);
        work(node, seconds(1));
    }
    disk.set_capacity(sim_disk::unlimited);
    work(node, seconds(21));  // the longest delay between attempts
    work(node, seconds(1));
    CHECK(node.wal().ready_for(1000));
    REQUIRE_FALSE(node.run(append(index, 1, 1, 1000)).status);
}

TEST_CASE("attempts to prepare follow prepare_delays, and leave no half-filled files behind") {
    sim_disk disk(1);
    process node(disk, two_spares());
    REQUIRE(node.open());
    disk.fail(disk_call::write, 1, ENOSPC, 1'000'000, ".tmp");  // others take the room meanwhile
    u64 opens = disk.count(disk_call::open);
    std::vector<i64> gaps;
    const instant begun = node.now;
    instant before = begun;
    while (gaps.size() < 8) {
        REQUIRE(node.now - begun < minutes(5));
        const instant due = node.wal().tick(node.now);
        REQUIRE(due != never);
        if (due > node.now) node.now = due;
        bool attempted = false;
        for (const std::string& path : disk.paths()) attempted |= path.ends_with(".tmp");
        if (attempted && node.now - before > milliseconds(50)) {
            gaps.push_back((node.now - before).ns / 1'000'000);
            before = node.now;
        }
    }
    CHECK(disk.count(disk_call::open) > opens);
    CHECK(gaps[0] >= 100);
    CHECK(gaps[1] >= 1000);
    CHECK(gaps[2] >= 3000);
    CHECK(gaps[5] >= 20'000);
    CHECK(gaps[7] >= 20'000);
    CHECK(gaps[7] < 21'000);
    CHECK(node.wal().prepare_failures() >= gaps.size());
    CHECK(node.wal().prepare_failures() <= gaps.size() + 1);
    work(node, milliseconds(100));
    for (const std::string& path : disk.paths()) CHECK_FALSE(path.ends_with(".tmp"));
}

TEST_CASE("a log that ran out of room while it was open keeps everything that was acknowledged") {
    // scenario I126, known bug 77
    // The host ignores ready_for(): what has no room waits.
    for (u64 seed = 1; seed < 20; ++seed) {
        CAPTURE(seed);
        sim_disk disk(seed);
        u64 acknowledged = 0;
        {
            process node(disk);
            REQUIRE(node.open());
            disk.set_capacity(disk.used_bytes() + 512 * seed);
            for (u64 index = 1; index < 60; ++index) {
                const persisted done = node.run(append(index, 1, 1, 1000));
                CHECK_FALSE(done.status);
                if (done.upto.value < node.next_ticket) break;
                acknowledged = index;
                if (index % 2 == 0) node.settle();
            }
        }
        disk.power_cut({500'000, 0});
        disk.set_capacity(sim_disk::unlimited);
        process node(disk);
        const auto found = node.open();
        REQUIRE(found);
        CHECK_FALSE(found->found);
        CHECK(found->last.index.value >= acknowledged);
        CHECK_FALSE(node.run(append(found->last.index.value + 1, 1)).status);
    }
}

TEST_CASE("a first start without room is an error, and the next one with room is fine") {
    for (u64 bytes = 0; bytes < 40'000; bytes += 2048) {
        sim_disk disk(1, bytes);
        {
            process node(disk);
            const auto found = node.open();
            if (!found) CHECK(found.why().code == errc::no_space);
        }
        disk.process_crash();
        disk.set_capacity(sim_disk::unlimited);
        process node(disk);
        const auto found = node.open();
        REQUIRE(found);
        CHECK_FALSE(found->found);
    }
}

TEST_CASE("preparing leaves room for a snapshot, and waits where it finds none") {
    sim_disk disk(1);
    process node(disk, two_spares());
    REQUIRE(node.open());
    const u64 segment = two_spares().segment_bytes;
    disk.set_capacity(disk.used_bytes() + 2 * segment + segment / 2);
    u32 steps = 0;
    for (const instant end = node.now + seconds(60); node.now < end; ++steps) {
        node.now = std::max(node.now, node.wal().tick(node.now));
        REQUIRE(steps < 1000);
    }
    CHECK(*disk.files().free_bytes("/data") >= segment);
    CHECK(*disk.files().free_bytes("/data") < 2 * segment);
    CHECK(node.wal().ready_for(1000));  // what is there is used, up to the snapshot's
}

TEST_CASE("a full log whose only segment holds nothing that stays goes on in its reserve") {
    sim_disk disk(1);
    process node(disk, two_spares());
    open_on_full_disk(node, disk);
    u64 index = 1;
    for (u32 round = 0; round < 10; ++round) {
        while (node.wal().ready_for(3000)) {
            REQUIRE_FALSE(node.run(append(index++, 1, 1, 1000)).status);
            REQUIRE(index < 1000);
        }
        REQUIRE_FALSE(node.run(compact(index - 1, 1)).status);
        REQUIRE(node.wal().ready_for(3000));
    }
}

TEST_CASE("a compaction goes before the entries that wait for the room it makes") {
    u64 waited = 0;
    for (u64 room = 0; room < 20'000; room += 512) {
        CAPTURE(room);
        sim_disk disk(room);
        process node(disk);
        REQUIRE(node.open());
        node.settle();
        u64 index = 1;
        for (; index < 30; ++index) {
            REQUIRE_FALSE(node.run(append(index, 1, 1, 3000)).status);
            node.settle();
        }
        disk.set_capacity(disk.used_bytes() + room);
        while (node.wal().ready_for(1)) REQUIRE_FALSE(node.run(append(index++, 1)).status);
        const u64 written = index - 1;
        // Taken before that was known.
        for (u32 i = 0; i < 5; ++i) REQUIRE_FALSE(node.run(append(index++, 1, 1, 2000)).status);
        waited += node.commit().upto.value < node.next_ticket;
        node.ask(compact(written, 1));
        for (u32 tenth = 0; tenth < 20; ++tenth) {
            node.now = node.now + milliseconds(100);
            node.settle();
        }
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
    CHECK(waited > 10);
}

TEST_CASE("a load overtakes a write that waits for space, unless that write replaces its entries") {
    sim_disk disk(1);
    process node(disk);
    open_on_full_disk(node, disk);
    REQUIRE_FALSE(node.run(append(1, 1, 10)).status);
    REQUIRE(node.run(peers(2)).upto.value < node.next_ticket);
    node.ask(append(8, 2, 3));
    const loaded early = node.load(3, 10);
    REQUIRE(early.entries.size() == 1);
    CHECK(early.entries[0].view().first == index_t{3});
    CHECK(early.entries[0].view().last() == index_t{7});

    node.wal().load({{2}, {8}, {10}, 1U << 20});
    (void)node.commit();
    CHECK(node.events().empty());
    disk.set_capacity(disk.used_bytes() * 2);
    work(node, seconds(1));
    u32 replaced = 0;
    for (const event& each : node.events()) {
        const auto* const read = std::get_if<loaded>(&each);
        if (read != nullptr && read->entries.at(0).view().term == term_t{2})
            replaced += read->entries.at(0).view().count;
    }
    CHECK(replaced == 3);
}

TEST_CASE("the space for snapshots falls evenly, and is really free once it is wanted") {
    const u64 segment = two_spares().segment_bytes;
    sim_disk disk(1);
    process node(disk, two_spares());
    REQUIRE(node.open());
    node.settle();
    const u64 capacity = disk.used_bytes() + 12 * segment;
    disk.set_capacity(capacity);
    u64 space = node.wal().snapshot_space(0);
    for (u64 index = 1; space > 2 * segment; ++index) {
        REQUIRE_FALSE(node.run(append(index, 1, 1, 1000)).status);
        work(node, seconds(1));
        const u64 before = std::exchange(space, node.wal().snapshot_space(0));
        // The first segment is sparse, and the log leaves it early.
        if (index * 1000 > segment) CHECK(before - space <= segment / 2 + 4096);
    }
    const auto finish_deletions = [&] {
        work(node, seconds(10));
        disk.commit_journal();
    };
    const u64 used = disk.used_bytes();
    CHECK(node.wal().snapshot_space(space) == space);
    finish_deletions();
    CHECK(disk.used_bytes() == used - segment);
    CHECK(node.wal().snapshot_space(space) == space);
    CHECK(capacity - disk.used_bytes() >= space);

    CHECK(node.wal().snapshot_space(0) == space);
    finish_deletions();
    CHECK(disk.used_bytes() == used);

    // A large save has taken all but one segment. Only a small state may count on that one.
    disk.set_capacity(used);
    CHECK(node.wal().snapshot_space(segment) < segment);  // This releases a spare.
    finish_deletions();
    CHECK(node.wal().snapshot_space(segment) == segment);
    CHECK(node.wal().snapshot_space(segment + 1) < segment);
}
