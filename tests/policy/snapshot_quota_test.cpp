// Slots that groups share: who gets one, in which order, and how it comes back.

#include <doctest/doctest.h>

#include <algorithm>
#include <atomic>
#include <deque>
#include <memory>
#include <thread>
#include <vector>

#include <raftkit/base/prng.hpp>
#include <raftkit/policy/snapshot_quota.hpp>

using namespace raftkit;

namespace {

constexpr instant at(duration since_zero) { return instant{} + since_zero; }

struct group {
    group(const snapshot_quota& disk, bulk_use use) : slot(disk, use, {&box}) {}
    bool take(duration now, duration patience = {}) {
        return slot.take(at(now), patience.ns != 0 ? at(now + patience) : never);
    }
    mailbox box;
    snapshot_quota::slot slot;
};

}  // namespace

TEST_CASE("saves take turns: first come, first served, and never more than there are slots") {
    constexpr u32 most = 3;
    const snapshot_quota disk({.saves_max = most});
    std::deque<group> groups;
    for (u32 i = 0; i < 100; ++i) groups.emplace_back(disk, bulk_use::save);
    std::vector<group*> holders;
    std::deque<group*> line;
    prng random(18);
    for (u32 step = 0; step < 5000; ++step) {
        group& one = groups[random.below(groups.size())];
        const bool holds = std::erase(holders, &one) != 0;
        const bool leaves = !holds && random.chance(300'000) && std::erase(line, &one) != 0;
        if (holds || leaves) {
            one.slot.give();
        } else if (one.slot.waits()) {
            REQUIRE_FALSE(one.slot.came());
        } else {
            const bool free = holders.size() < most;
            REQUIRE(one.take(seconds(1)) == free);
            free ? holders.push_back(&one) : line.push_back(&one);
        }
        if (holders.size() < most && !line.empty()) {  // whose turn it is was told, and nobody else
            group& next = *line.front();
            line.pop_front();
            REQUIRE(next.box.take_nudge());
            REQUIRE(next.slot.came());
            holders.push_back(&next);
        }
        REQUIRE(
            std::all_of(line.begin(), line.end(), [](auto* each) { return each->slot.waits(); }));
    }
}

TEST_CASE("an install beyond the limit is refused, and is the next as long as it comes again") {
    const snapshot_quota disk({.installs_max = 2});
    std::deque<group> groups;
    for (u32 i = 0; i < 5; ++i) groups.emplace_back(disk, bulk_use::receive);
    CHECK(groups[0].take(seconds(1), seconds(2)));
    CHECK(groups[1].take(seconds(1), seconds(2)));
    CHECK_FALSE(groups[2].take(seconds(1), seconds(2)));
    CHECK_FALSE(groups[3].take(seconds(1), seconds(2)));
    groups[0].slot.give();
    CHECK(groups[2].box.take_wake());
    CHECK_FALSE(groups[3].take(seconds(2), seconds(2)));  // it is kept for who came before
    CHECK_FALSE(groups[4].take(seconds(2), seconds(2)));
    CHECK(groups[2].take(seconds(2), seconds(2)));
    CHECK(groups[2].take(seconds(3), seconds(2)));  // it has it
    groups[1].slot.give();
    CHECK_FALSE(groups[4].take(seconds(4), seconds(2)));
    CHECK(groups[4].take(milliseconds(4001), seconds(2)));  // the other one has stayed away
    CHECK_FALSE(groups[3].take(milliseconds(4001), seconds(2)));
}

TEST_CASE("saves and installs have slots of their own") {
    const snapshot_quota disk({.saves_max = 1, .installs_max = 1});
    group save(disk, bulk_use::save), install(disk, bulk_use::receive);
    CHECK(save.take({}));
    CHECK(install.take({}, seconds(1)));
}

TEST_CASE("who goes gives back its slot, or its place in line") {
    const snapshot_quota disk({.saves_max = 1});
    auto first = std::make_unique<group>(disk, bulk_use::save);
    auto second = std::make_unique<group>(disk, bulk_use::save);
    group third(disk, bulk_use::save);
    CHECK(first->take({}));
    CHECK_FALSE(second->take({}));
    CHECK_FALSE(third.take({}));
    second.reset();
    CHECK_FALSE(third.slot.came());
    first.reset();
    CHECK(third.slot.came());
}

TEST_CASE("limits change for everybody at once; none is no limit") {
    snapshot_quota disk({.saves_max = 1}), same = disk;
    group first(disk, bulk_use::save), second(disk, bulk_use::save), third(same, bulk_use::save);
    CHECK(first.take({}));
    CHECK_FALSE(second.take({}));
    CHECK_FALSE(third.take({}));
    same.change({.saves_max = 3});
    CHECK(second.slot.came());
    CHECK(third.slot.came());
    disk.change({.saves_max = 1});
    first.slot.give();
    second.slot.give();
    CHECK_FALSE(first.take({}));  // the third one still has its own
    CHECK(disk.validate());
    disk.change({.saves_max = 0});
    CHECK(same.validate().why().code == errc::invalid_option);
    disk.change({.installs_max = 0});
    CHECK_FALSE(same.validate());
}

TEST_CASE("groups on threads of their own share slots") {
    constexpr int most = 2;
    const snapshot_quota disk({.saves_max = most});
    std::atomic<int> busy{0}, seen_most{0};
    const auto save_often = [&] {
        group mine(disk, bulk_use::save);
        for (int i = 0; i < 300; ++i) {
            if (!mine.take({})) {
                while (!mine.slot.came()) std::this_thread::yield();
            }
            const int now = ++busy;
            if (now > seen_most) seen_most = now;
            std::this_thread::yield();
            --busy;
            mine.slot.give();
        }
    };
    std::vector<std::thread> threads;
    for (int i = 0; i < 4; ++i) threads.emplace_back(save_often);
    for (std::thread& each : threads) each.join();
    CHECK(seen_most <= most);
    CHECK(seen_most > 0);
}

TEST_CASE("a save that must run alone waits for all others, and keeps its place in line") {
    const snapshot_quota disk({.saves_max = 3});
    group first(disk, bulk_use::save), alone(disk, bulk_use::save), last(disk, bulk_use::save);
    REQUIRE(first.take({}));
    alone.slot.set_alone(true);
    CHECK_FALSE(alone.take({}));
    last.slot.set_alone(true);
    CHECK_FALSE(last.take({}));
    first.slot.give();
    CHECK(alone.slot.came());
    CHECK_FALSE(last.slot.came());
    alone.slot.give();
    CHECK(last.slot.came());
}
