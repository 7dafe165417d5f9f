// A follower goes on with an install that was cut short, and finishes one that came out of order.
#include <doctest/doctest.h>

#include "snapshot/staging_support.hpp"
#include "support/receiver_part.hpp"

using namespace raftkit;
using namespace store_support;
using receiver_part::install_phase;

TEST_CASE("a follower that restarts in the middle asks only for what is not staged") {
    // scenario D59: receiver restart
    using receiver_part::follower_on;
    using node = follower_on<store>;
    testing::sim_disk disk(1);
    const std::string text = snapshot_jobs::text_of(64 * 40);
    u64 before = 0;
    {
        node one(4, 0, opened(disk));
        one.leader_has(20, {text});
        one.offer();
        one.work_off();
        for (u32 round = 0; round < 5; ++round) {
            for (const auto& each : one.wants()) one.answer(each);
            one.work_off();
        }
        before = one.it.counts().pieces;
        REQUIRE(before == 20);
        disk.crash_at(1);
    }
    disk.process_crash();
    for (const bool closes : {true, false}) {
        node two(4, 0, opened(disk));
        two.leader_has(20, {text});
        two.offer();
        if (closes) {  // as a node that closes; what it holds stays
            two.work_off();
            for (const auto& each : two.wants()) two.answer(each);
            two.work_off();
            before = two.it.counts().reused + two.it.counts().pieces;
            two.it.cancel(two.it.id(), two.commit, two.out);
            two.work_off();
            CHECK(two.it.idle());
            disk.process_crash();
            continue;
        }
        two.fetch();
        CHECK(two.it.phase() == install_phase::restoring);
        CHECK(two.it.counts().reused == before);
        // Its first window left before the store had said what is there.
        CHECK(two.it.counts().pieces + two.it.counts().reused == 40);
        CHECK(two.it.counts().dropped <= 4);
        CHECK(snapshot_jobs::stored_text(two.store, two.it.id()) == std::vector<std::string>{text});
    }
}

TEST_CASE("an install that is not wanted any more leaves nothing staged") {
    using node = receiver_part::follower_on<store>;
    for (const bool replaced : {true, false}) {
        CAPTURE(replaced);
        testing::sim_disk disk(1);
        node one(4, 0, opened(disk));
        one.leader_has(20, {snapshot_jobs::text_of(64 * 40)});
        one.offer();
        one.work_off();
        if (replaced) {
            one.leader_has(30, {snapshot_jobs::text_of(64 * 40)});
            one.offer(1, 3, 25);
            one.work_off();
            CHECK(staged(disk) == 1);
            one.out.bulk.clear();  // what it wanted of the first
            one.advance(receiver_part::retry);
            receiver_part::fetch(one);
        } else {
            one.it.cancel(one.it.id(), {20}, one.out);  // the log came after all
            one.work_off();
        }
        CHECK(staged(disk) == 0);
    }
}

TEST_CASE("what came out of order is read back a little at a time before it is published") {
    // A copy leaves nearly all of a snapshot behind its first gap: in one step, 50 GB were read
    // that nobody could slow down or cancel.
    using node = receiver_part::follower_on<store>;
    for (const bool closes : {false, true}) {
        testing::sim_disk disk(1);
        node one(12, 0, opened(disk));
        one.leader_has(20, {snapshot_jobs::text_of(3 << 20)}, 256 << 10);
        one.offer();
        one.work_off();
        std::vector<receiver_part::wanted> all = one.wants();
        REQUIRE(all.size() == 12);
        std::reverse(all.begin(), all.end());
        for (const auto& each : all) one.answer(each);
        while (one.it.phase() == install_phase::fetching) one.work_off(1);
        std::vector<u64> moved;
        while (one.it.phase() == install_phase::publishing) {
            REQUIRE(one.asked.size() == 1);
            moved.push_back(one.asked[0]->bytes);
            if (closes && moved.size() == 2) one.it.cancel(one.it.id(), one.commit, one.out);
            one.work_off(1);
        }
        one.work_off();
        const u64 step = snapshot_disk::recheck_bytes;
        if (closes) CHECK(moved.size() == 2);
        if (!closes) CHECK(moved == std::vector<u64>{0, step, step, step * 3 / 4});
        CHECK(staged(disk) == (closes ? 1 : 0));
        CHECK(indexes_of(one.store).size() == (closes ? 0 : 1));
    }
}
