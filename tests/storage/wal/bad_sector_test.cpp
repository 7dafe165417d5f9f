// One bad 4 KiB sector takes several frames and the mark after them. Once the log has synced its
// mark, that loss is detected wherever the log ends, and a repair forgets no vote.

#include <doctest/doctest.h>

#include <raftkit/testing/sim/disk_actions.hpp>

#include "support/wal_damage.hpp"

namespace wal_bad_sector_test {

using namespace wal_test;
using testing::disk_fault;

constexpr u64 page = wal_disk::page_bytes;

// The smallest segments that reserve a page for the copy of a mark. They hold 112 small frames.
wal_options options_with(u32 spares = 1) {
    wal_options options = small_options();
    options.segment_bytes = 64U << 10;
    options.spare_segments = spares;
    return options;
}

enum class ending : u8 { closed, idle, reopened, closed_while_full, idle_while_full };

// Writes `commits` frames of one 512-byte sector each, and cuts the power after `end`. Returns what
// was acknowledged.
log_model make_log(sim_disk& disk, ending end, u64 commits) {
    process node(disk, options_with());
    REQUIRE(node.open());
    for (u64 index = 1; index <= commits; ++index) {
        node.ask(append(index, 1 + index / 70));
        REQUIRE_FALSE(node.commit().status);
    }
    const log_model acknowledged = node.model;
    if (end == ending::closed_while_full || end == ending::idle_while_full) {
        disk.set_capacity(disk.used_bytes());
        node.ask(append(commits + 1, 9, 1, 70'000));
        REQUIRE(node.commit().upto == ticket{commits});
    }
    if (end == ending::closed || end == ending::closed_while_full) node.close();
    if (end == ending::idle || end == ending::idle_while_full) {
        (void)node.wal().runner().idle(node.now);
        node.now = node.now + milliseconds(2);  // A direct mark is written only now.
        (void)node.wal().runner().idle(node.now);
        node.now = node.now + seconds(1);
        (void)node.wal().runner().idle(node.now);
    }
    disk.power_cut({0, 0});
    node.close();  // With free space, the dead process could still create the next segment.
    disk.set_capacity(sim_disk::unlimited);
    if (end == ending::reopened) {
        process again(disk, options_with());
        REQUIRE(again.open());
        disk.power_cut({0, 0});
    }
    return acknowledged;
}

// Returns true if the log reports the fault. Otherwise it must have lost nothing.
bool is_reported(sim_disk& disk, const log_model& acknowledged) {
    process node(disk, options_with());
    const auto found = node.open();
    if (!found || found->found) return true;
    const auto seen = node.read_back(*found);
    REQUIRE(seen);
    REQUIRE(seen->same(acknowledged));
    return false;
}

// Returns the number of faults that were reported.
u64 damage_each_sector(ending end, u64 commits) {
    const u64 pages = options_with().segment_bytes / page;
    u64 reported = 0;
    for (const disk_fault fault : {disk_fault::zeros, disk_fault::garbage, disk_fault::lost_write,
                                   disk_fault::foreign_sector, disk_fault::broken_sector}) {
        for (u64 sector = 0;; ++sector) {
            sim_disk disk(commits);
            const log_model acknowledged = make_log(disk, end, commits);
            const std::string path = wal_path(1 + sector / pages);
            if (!disk.exists(path)) break;
            const u64 offset = sector % pages * page;
            INFO(testing::name_of(fault), " ", path, " at ", offset, " after ", commits);
            if (testing::damage_4k_sector(disk, fault, {path, offset}, {path, offset ^ page}, 0))
                reported += is_reported(disk, acknowledged) ? 1U : 0U;
        }
    }
    return reported;
}

TEST_CASE("one bad 4 KiB sector never silently drops a write once the log has come to rest") {
    for (const ending end : {ending::closed, ending::idle, ending::reopened,
                             ending::closed_while_full, ending::idle_while_full}) {
        CAPTURE(end);
        // The log ends early and late in a page, at its end, and around the end of a segment.
        for (const u64 commits : {1U, 7U, 8U, 9U, 111U, 112U, 113U, 118U})
            CHECK(damage_each_sector(end, commits) >= 8);
    }
}

TEST_CASE("a log that writes directly and rotates in the background also copies its mark") {
    for (u64 commits = 90; commits <= 235; ++commits) {
        CAPTURE(commits);
        sim_disk disk(commits);
        disk.direct_writes(4096);
        process node(disk, options_with(3));
        REQUIRE(node.open());
        node.settle();
        for (u64 index = 1; index <= commits; ++index) {
            node.work_in_background(2);
            REQUIRE_FALSE(node.run(append(index, 1)).status);
        }
        node.close();
        disk.power_cut({0, 0});
        u64 seq = 1;
        while (disk.exists(wal_path(seq + 1))) ++seq;
        if (frames_of(disk, seq).front().header.kind != wal_disk::frame_kind::data) --seq;
        u64 offset = 0;
        for (const frame_place& each : frames_of(disk, seq)) {
            if (each.header.kind == wal_disk::frame_kind::data) offset = each.offset / page * page;
        }
        const testing::disk_place last{wal_path(seq), offset};
        REQUIRE(testing::damage_4k_sector(disk, disk_fault::zeros, last, last, 0));
        CHECK(is_reported(disk, node.model));
    }
}

// A log with two frames and a copy of their mark, all synced.
struct rested_log {
    rested_log() {
        REQUIRE(node.open());
        REQUIRE_FALSE(node.run(reset(0, 0)).status);
        REQUIRE_FALSE(node.run(append(1, 1)).status);
        node.settle();
        REQUIRE(frames_of(disk, 1).back().header.is_mark_copy());
    }
    // Returns the number of writes that the commit needs.
    u64 commit(const step& what) {
        const u64 writes = disk.count(disk_call::write), syncs = disk.count(disk_call::sync);
        node.ask(what);
        REQUIRE_FALSE(node.commit().status);
        CHECK(disk.count(disk_call::sync) == syncs + 1);
        return disk.count(disk_call::write) - writes;
    }
    recovered_log repair_after_crash() {
        disk.power_cut({0, 0});
        const testing::disk_place frames{wal_path(1), page};
        REQUIRE(testing::damage_4k_sector(disk, disk_fault::garbage, frames, frames, 0));
        process again(disk);
        REQUIRE(again.open()->found);
        const log_base snapshot{{{1}, {1}}, members_of({1, 2, 3})};
        const result<recovered_log> repaired = again.repair(&snapshot);
        REQUIRE(repaired);
        REQUIRE(repaired->fence);
        return *repaired;
    }

    sim_disk disk{1};
    process node{disk};
};

TEST_CASE_FIXTURE(rested_log, "only a commit that changes the term or the vote writes the copy") {
    CHECK(commit(append(2, 1)) == 1);
    CHECK(commit(vote(2, 0)) == 2);
    CHECK(commit(vote(2, 1)) == 2);
    CHECK(commit(append(3, 2)) == 1);
    CHECK(commit(append(4, 3, 1, 2000)) == 1);  // This frame overwrites the copy.
    CHECK(commit(vote(4, 1)) == 1);
}

TEST_CASE_FIXTURE(rested_log, "a repair from an outdated copy does not trust its last entry") {
    commit(append(2, 1));
    const recovered_log repaired = repair_after_crash();
    CHECK_FALSE(repaired.fence->acked_known);
    CHECK(repaired.fence->at_damage == term_t{1});
}

TEST_CASE_FIXTURE(rested_log, "a repair from a copy keeps a vote that followed the mark") {
    commit(vote(5, 0));
    commit(vote(5, 2));
    commit(append(2, 5));
    const recovered_log repaired = repair_after_crash();
    CHECK(repaired.hard.term == term_t{5});
    CHECK(repaired.hard.voted_for == node_id{2});
    CHECK(repaired.fence->at_damage == term_t{5});
}

TEST_CASE("a log restarts on a full disk wherever its last frame ends") {
    for (u64 commits = 1; commits <= 120; ++commits) {
        CAPTURE(commits);
        sim_disk disk(commits);
        const log_model acknowledged = make_log(disk, ending::closed, commits);
        disk.set_capacity(disk.used_bytes());
        CHECK_FALSE(is_reported(disk, acknowledged));
    }
}

}  // namespace wal_bad_sector_test
