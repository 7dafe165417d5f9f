// What rots on the shelf is found by reading it again.

#include "store_support.hpp"

#include <raftkit/snapshot/scrubber.hpp>

using namespace store_support;

namespace {

// The driver's part: carries the orders out at once.
struct shelf {
    explicit shelf(testing::sim_disk& disk) : from(opened(disk)) {
        scrub.every(seconds(100), now);
        kept.adopt(*from.list(), now);
    }
    // From the beginning of a cycle to the next one.
    void cycle() {
        for (;;) {
            now = std::max(now, scrub.deadline());
            scrub.advance(now, kept, 64, out);
            if (out.orders.empty()) return;
            while (!out.orders.empty()) step();
        }
    }
    void step() {
        work_job& job = *out.orders.front().get_if<order::run_job>()->job;
        out.clear();
        job.running = true;
        job.finish(job, {}, {});
        ++steps;
        most = std::max(most, job.bytes);
        REQUIRE(scrub.owns(&job));
        scrub.stepped(out);
        if (const error why = scrub.ended_by()) troubles.push_back(why.code);
        if (out.orders.empty()) return;
        if (const auto* bad = out.orders.front().get_if<order::quarantine_snapshot>()) {
            found.push_back(*bad->found);
            where.push_back(bad->id);
            out.clear();
        }
    }

    store from;
    mailbox box;
    scrubber<store> scrub{from, {&box}};
    kept_snapshots kept;
    snapshot_actions out;
    instant now{seconds(1).ns};
    std::vector<damage> found;
    std::vector<snapshot_id> where;
    std::vector<errc> troubles;
    u64 steps = 0, most = 0;
};

void save_two(testing::sim_disk& disk) {
    store made = opened(disk);
    for (const u64 index : {u64{5}, u64{9}})
        REQUIRE(conform::save(made, captured_at(index), small, 64));
}

}  // namespace

TEST_CASE("a flipped bit at any place of any kept snapshot is found within one cycle") {
    testing::sim_disk disk(1);
    save_two(disk);
    shelf one(disk);
    one.cycle();
    REQUIRE(one.found.empty());
    CHECK(one.most <= 4 * 64);  // a bounded step
    u64 places = 0;
    for (const std::string& path : disk.paths()) {
        const bool older = path.starts_with(directory_of(5));
        if (!older && !path.starts_with(directory_of(9))) continue;
        for (u64 at = 0; at < disk.content(path).size(); ++at, ++places) {
            REQUIRE(disk.flip_bits(path, at));
            one.found.clear();
            one.where.clear();
            one.cycle();
            REQUIRE(one.found.size() == 1);
            REQUIRE(one.where[0] == id_at(older ? 5 : 9));
            REQUIRE(one.found[0].part == damaged_part::snapshot);
            REQUIRE(one.found[0].file.starts_with(directory_of(older ? 5 : 9)));
            REQUIRE(disk.flip_bits(path, at));
        }
    }
    CHECK(places > 900);
}

TEST_CASE("what is gone, and what the disk does not give, does not end the schedule") {
    testing::sim_disk disk(1);
    save_two(disk);
    shelf one(disk);
    REQUIRE(one.from.remove(id_at(9)));
    disk.fail_by_chance(testing::disk_call::read, 1'000'000, EIO);
    one.cycle();
    CHECK(one.troubles == std::vector{errc::not_found, errc::io});
    CHECK(one.found.empty());
    const instant next = one.scrub.deadline();
    CHECK(next == one.now + seconds(100));
    one.cycle();
    CHECK(one.troubles.size() == 4);
}

TEST_CASE("an unreadable sector is corruption") {
    for (const char* name : {"/section-000.snap", "/manifest.snap"}) {
        testing::sim_disk disk(1);
        save_two(disk);
        shelf one(disk);
        REQUIRE(disk.break_sector(directory_of(5) + name, 0));
        one.cycle();
        REQUIRE(one.found.size() == 1);
        CHECK(one.found[0].file.starts_with(directory_of(5)));
    }
}

TEST_CASE("a start quarantines a snapshot with an unreadable manifest, unless it is the only one") {
    for (const bool is_only : {false, true}) {
        testing::sim_disk disk(1);
        save_two(disk);
        if (is_only) REQUIRE(shelf(disk).from.remove(id_at(9)));
        const std::string manifest = directory_of(5) + "/manifest.snap";
        REQUIRE(disk.break_sector(manifest, 0));
        store restarted("snap", disk.files());
        CHECK(restarted.recover(conform::store_owner).why().code ==
              (is_only ? errc::io : errc::ok));
        CHECK(bool(disk.files().open(manifest, {})) == is_only);
    }
}

TEST_CASE("a failure of the whole disk is not corruption, whenever it begins and ends") {
    testing::sim_disk disk(1);
    save_two(disk);
    shelf one(disk);
    for (u64 first = 1; first <= 5; ++first) {
        for (u64 reads = 1; reads <= 10; ++reads) {
            disk.fail(testing::disk_call::read, first, EIO, reads);
            one.cycle();
            CHECK(one.found.empty());
            disk.clear_faults();
        }
    }
}

TEST_CASE("a scrubber that is stopped lets go of its snapshot and begins no other") {
    testing::sim_disk disk(1);
    save_two(disk);
    shelf one(disk);
    one.now = one.scrub.deadline();
    one.scrub.advance(one.now, one.kept, 16, one.out);
    one.step();
    REQUIRE_FALSE(one.scrub.idle());
    one.scrub.stop(one.out);
    REQUIRE(one.out.orders.size() == 2);
    one.step();
    CHECK(one.scrub.idle());
    CHECK(one.out.orders.empty());
    CHECK(one.scrub.deadline() == never);
}
