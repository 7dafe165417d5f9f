// How fast bulk bytes may go.

#include <doctest/doctest.h>

#include <algorithm>
#include <numeric>
#include <thread>
#include <vector>

#include <raftkit/base/prng.hpp>
#include <raftkit/policy/throttle.hpp>

using namespace raftkit;

namespace {

constexpr u32 chunk = 256u << 10;

constexpr instant at(duration since_zero) { return instant{} + since_zero; }

// A pump that asks, waits until it is let, and asks again; its timers are `coarse`. Bytes in one
// second.
template <class Throttle>
u64 bytes_in_a_second(Throttle& throttle, bool log_busy, duration coarse) {
    const instant begin = at(seconds(100)), end = begin + seconds(1);
    instant now = begin;
    u64 moved = 0;
    while (moved < 2u << 30) {
        const instant go = throttle.admit({bulk_use::save, chunk, log_busy}, now);
        if (go > now) now = go + coarse;
        if (now >= end) break;
        moved += chunk;
        now = now + microseconds(1);
    }
    return moved;
}

}  // namespace

TEST_CASE("none lets everything go at once") {
    throttle::none open;
    for (int i = 0; i < 100; ++i) {
        CHECK(open.admit({bulk_use::save, ~u32{0}, true}, at(seconds(i))) == at(seconds(i)));
    }
}

TEST_CASE("adaptive gives an idle log's disk at least 500 MB/s") {
    throttle::adaptive pace;
    CHECK(bytes_in_a_second(pace, false, milliseconds(1)) >= 500'000'000);
}

TEST_CASE("adaptive reaches, and does not pass, its rate beside a busy log") {
    throttle::adaptive pace;
    const u64 moved = bytes_in_a_second(pace, true, {});
    const u64 rate = 512u << 20;
    const u64 caught_up = rate / 100;  // 10 ms of it
    CHECK(moved <= rate + caught_up + chunk);
    CHECK(moved >= rate / 100 * 98);
}

TEST_CASE("coarse timers do not cost the rate") {
    throttle::adaptive pace;
    CHECK(bytes_in_a_second(pace, true, milliseconds(4)) >= (512u << 20) / 100 * 98);
}

TEST_CASE("a pause earns no more than 10 ms of bytes") {
    throttle::adaptive pace{.busy_bytes_per_second = 100u << 20};
    (void)pace.admit({bulk_use::save, chunk, true}, at(seconds(1)));
    const instant now = at(seconds(60));
    u64 at_once = 0;
    while (pace.admit({bulk_use::save, 4096, true}, now) == now) at_once += 4096;
    CHECK(at_once >= 1u << 20);
    CHECK(at_once <= (1u << 20) + 64 * 1024);
}

TEST_CASE("adaptive slows down with the first busy request and is free after the last") {
    throttle::adaptive pace{.busy_bytes_per_second = 1'000'000};
    const instant now = at(seconds(5));
    CHECK(pace.admit({bulk_use::save, 1'000'000, false}, now) == now);
    CHECK(pace.admit({bulk_use::save, 1'000'000, false}, now) == now);
    CHECK(pace.admit({bulk_use::save, 500'000, true}, now) == now);
    const instant second = pace.admit({bulk_use::send, 500'000, true}, now);
    CHECK(second - now > milliseconds(480));
    CHECK(second - now <= milliseconds(500));
    const instant third = pace.admit({bulk_use::receive, 500'000, false}, second);
    CHECK(third - second <= milliseconds(500));  // what is owed is waited for
    CHECK(pace.admit({bulk_use::receive, 500'000, false}, third) == third);
}

TEST_CASE("what is admitted never goes back, even if the clock does") {
    throttle::adaptive pace{.busy_bytes_per_second = 50'000'000};
    throttle::none open;
    prng random(7);
    instant last_paced{-1}, last_open{-1};
    for (int i = 0; i < 20'000; ++i) {
        const instant now = at(nanoseconds(static_cast<i64>(random.below(2'000'000'000))));
        const bulk_request asked{bulk_use::save, static_cast<u32>(random.below(1u << 20)),
                                 random.chance(500'000)};
        const instant paced = pace.admit(asked, now), free = open.admit(asked, now);
        REQUIRE(paced >= last_paced);
        REQUIRE(free >= last_open);
        REQUIRE(paced >= now);
        REQUIRE(free >= now);
        last_paced = paced;
        last_open = free;
    }
}

TEST_CASE("the largest request at the smallest rate overflows nothing") {
    throttle::adaptive pace{.busy_bytes_per_second = 0};  // as if nobody had called validate()
    const instant first = pace.admit({bulk_use::save, ~u32{0}, true}, at(seconds(1)));
    const instant second = pace.admit({bulk_use::save, ~u32{0}, true}, at(seconds(1)));
    CHECK(first == at(seconds(1)));
    CHECK(second > first);
    CHECK(second < never);
    pace.busy_bytes_per_second = ~u64{0};
    CHECK(pace.admit({bulk_use::save, ~u32{0}, true}, second) >= second);
}

TEST_CASE("adaptive refuses a rate below a chunk a second") {
    CHECK(throttle::adaptive{}.busy_bytes_per_second == 512u << 20);
    CHECK(throttle::adaptive{}.validate());
    CHECK(throttle::adaptive{.busy_bytes_per_second = 4096}.validate());
    CHECK(throttle::adaptive{.busy_bytes_per_second = 4095}.validate().why().code ==
          errc::invalid_option);
    CHECK_FALSE(throttle::adaptive{.busy_bytes_per_second = 0}.validate());
}

namespace {

// A log and a save on one disk, in virtual time: a sync waits for what the save has just written.
// Its noise has a p99 of 2 ms.
struct shared_disk {
    double mb_a_second;
    duration client_pause{};  // The time from the end of a sync to the start of the next one.
    prng random{11};

    struct seen {
        u64 moved = 0;
        std::vector<i64> syncs;
        i64 p99() {
            std::sort(syncs.begin(), syncs.end());
            return syncs[syncs.size() / 100 * 99];
        }
    };
    seen run(throttle::adaptive& pace, bool saves, duration time, instant& now) {
        seen made;
        const instant end = now + time;
        instant free = now;
        constexpr u32 step = 64u << 10;
        while (now < end) {
            i64 took = 300'000 + static_cast<i64>(random.below(200'000));
            if (random.below(50) == 0) took += static_cast<i64>(random.below(3'000'000));
            const instant done = now + nanoseconds(took);
            for (; saves && free <= done; made.moved += step) {
                if (free >= now) took += static_cast<i64>(step / mb_a_second * 1000);
                free = pace.admit({bulk_use::save, step, true}, std::max(free, now));
            }
            now = now + nanoseconds(took);
            pace.log_synced(nanoseconds(took), now);
            made.syncs.push_back(took);
            now = now + client_pause;
            for (; saves && client_pause > duration{} && free < now; made.moved += step)
                free = pace.admit({bulk_use::save, step, true}, free);
        }
        return made;
    }
};

}  // namespace

TEST_CASE("beside a save p99 of the log's syncs stays near what it was, on any disk") {
    u64 before = 0;
    for (const double speed : {50.0, 400.0, 4000.0}) {
        CAPTURE(speed);
        throttle::adaptive pace{.least_bytes_per_second = 2u << 20};
        shared_disk disk{speed};
        instant now = at(seconds(5));
        shared_disk::seen quiet = disk.run(pace, false, seconds(20), now),
                          saving = disk.run(pace, true, seconds(60), now);
        CHECK(saving.p99() <= quiet.p99() * 125 / 100);
        CHECK(saving.moved > before + before / 2);  // and what a faster disk can do more, it does
        before = saving.moved;
    }
}

TEST_CASE("a log that suffers whatever is written does not keep a save from ending") {
    throttle::adaptive pace{.least_bytes_per_second = 8u << 20};
    shared_disk disk{20};
    instant now = at(seconds(5));
    (void)disk.run(pace, false, seconds(5), now);
    const instant began = now;
    const u64 moved = disk.run(pace, true, seconds(20), now).moved;
    const u64 least = (8u << 20) * static_cast<u64>((now - began).ns / 1'000'000) / 1000;
    CHECK(moved >= least / 100 * 90);  // it rests in between
    CHECK(moved <= least / 100 * 115);
}

TEST_CASE("a light client does not slow a save that delays its commits only slightly") {
    for (const duration pause : {milliseconds(1), milliseconds(20)}) {
        throttle::adaptive pace;
        shared_disk disk{2000, pause};
        instant now = at(seconds(5));
        (void)disk.run(pace, false, milliseconds(300), now);
        CHECK(disk.run(pace, true, milliseconds(250), now).moved >= 120U << 20);
        CHECK(pace.allows_large_steps());
    }
}

namespace {

// Reports `count` syncs of a client that pauses for 30 ms between its commands.
void sync_lightly(throttle::adaptive& pace, int count, duration took, bool saves, instant& now) {
    for (int i = 0; i < count; ++i) {
        now = now + milliseconds(30) + took;
        if (saves) (void)pace.admit({bulk_use::save, chunk, true}, now);
        pace.log_synced(took, now);
    }
}

}  // namespace

TEST_CASE("a save slows down while it harms a light client, and speeds up afterwards") {
    throttle::adaptive pace;
    instant now = at(seconds(5));
    sync_lightly(pace, 20, milliseconds(10), false, now);
    sync_lightly(pace, 20, milliseconds(15), true, now);
    CHECK(pace.rate() == pace.busy_bytes_per_second);
    sync_lightly(pace, 13, milliseconds(25), true, now);
    CHECK(pace.rate() == pace.least_bytes_per_second);
    CHECK_FALSE(pace.allows_large_steps());
    SUBCASE("the harm ends") { sync_lightly(pace, 250, milliseconds(10), true, now); }
    SUBCASE("another save starts") {
        now = now + seconds(30);
        CHECK(pace.admit({bulk_use::save, chunk, true}, now) == now);
    }
    CHECK(pace.rate() == pace.busy_bytes_per_second);
}

TEST_CASE("without a light-load delay, a slight harm to a light client slows a save") {
    throttle::adaptive pace{.light_load_delay = {}};
    instant now = at(seconds(5));
    sync_lightly(pace, 20, milliseconds(1), false, now);
    CHECK_FALSE(pace.allows_large_steps());
    sync_lightly(pace, 35, milliseconds(2), true, now);
    CHECK(pace.rate() == pace.least_bytes_per_second);
    CHECK_FALSE(throttle::adaptive{.light_load_delay = {-1}}.validate());
}

TEST_CASE("a lowered slowdown limit holds under light load, unless a delay is chosen too") {
    for (const bool chooses_delay : {false, true}) {
        throttle::adaptive pace{.log_slowdown_percent = 2};
        if (chooses_delay) pace.light_load_delay = milliseconds(3);
        instant now = at(seconds(5));
        sync_lightly(pace, 20, milliseconds(1), false, now);
        CHECK(pace.allows_large_steps() == chooses_delay);
        sync_lightly(pace, 40, milliseconds(2), true, now);
        CHECK(pace.rate() ==
              (chooses_delay ? pace.busy_bytes_per_second : pace.least_bytes_per_second));
    }
}

TEST_CASE("a save beside a heavily loaded log starts at the full rate, in small steps") {
    throttle::adaptive pace;
    instant now = at(seconds(5));
    (void)shared_disk{400}.run(pace, false, seconds(1), now);
    CHECK(pace.admit({bulk_use::save, chunk, true}, now) == now);
    CHECK(pace.rate() == pace.busy_bytes_per_second);
    CHECK_FALSE(pace.allows_large_steps());
}

TEST_CASE("a save that goes on and on rests, so that the log is known without it") {
    throttle::adaptive pace;
    instant now = at(seconds(5));
    duration longest{};
    int rests = 0;
    for (const instant end = now + seconds(11); now < end;) {
        pace.log_synced(microseconds(300), now);
        const instant go = pace.admit({bulk_use::save, chunk, true}, now);
        longest = std::max(longest, go - now);
        rests += go - now > milliseconds(50);
        now = std::max(go, now + microseconds(100));
    }
    CHECK(rests == 5);
    CHECK(longest <= milliseconds(100));
}

TEST_CASE("a send overtakes a slowed save, and both stay within the busy rate") {
    for (const u64 busy : {u64{200} << 20, u64{40} << 20}) {
        CAPTURE(busy);
        throttle::adaptive pace{.busy_bytes_per_second = busy, .log = {.rate = 0}};
        const u64 least = pace.least_bytes_per_second;
        instant save_at = at(seconds(1)), send_at = save_at;
        u64 saved = 0, sent = 0;
        while (std::min(save_at, send_at) < at(seconds(11))) {
            const bool sends = send_at < save_at;
            instant& due = sends ? send_at : save_at;
            due = pace.admit({sends ? bulk_use::send : bulk_use::save, chunk, true}, due);
            (sends ? sent : saved) += chunk / 10;
        }
        const u64 limit = std::min(busy, least * throttle::adaptive::send_factor);
        CHECK(saved >= least / 100 * 90);
        CHECK(saved <= least / 100 * 105);
        CHECK(saved + sent >= limit / 100 * 95);
        CHECK(saved + sent <= limit / 100 * 105);
    }
}

TEST_CASE("adaptive refuses what would stop a save, or mean nothing") {
    CHECK(throttle::adaptive{.least_bytes_per_second = 4095}.validate().why().code ==
          errc::invalid_option);
    CHECK(throttle::adaptive{.log_slowdown_percent = 1001}.validate().why().code ==
          errc::invalid_option);
}

TEST_CASE("token_bucket holds its rate within a twentieth, busy or not") {
    constexpr u64 rate = 50u << 20;
    for (const bool log_busy : {false, true}) {
        for (const duration coarse : {duration{}, milliseconds(1), milliseconds(4)}) {
            CAPTURE(coarse.ns);
            throttle::token_bucket bucket{.bytes_per_second = rate};
            const u64 moved = bytes_in_a_second(bucket, log_busy, coarse);
            CHECK(moved >= rate / 100 * 95);
            CHECK(moved <= rate / 100 * 105);
        }
    }
}

TEST_CASE("a pause earns token_bucket its burst and no more") {
    throttle::token_bucket bucket{.bytes_per_second = 1u << 20, .burst = 64u << 10};
    const instant now = at(seconds(60));
    u64 at_once = 0;
    while (bucket.admit({bulk_use::send, 4096, false}, now) == now) at_once += 4096;
    CHECK(at_once >= 64u << 10);
    CHECK(at_once <= (64u << 10) + 4096);
    CHECK(bucket.validate());
    bucket.bytes_per_second = 4095;
    CHECK_FALSE(bucket.validate());
}

TEST_CASE("groups that share a throttle have its rate together, and each has its part") {
    const throttle::shared<throttle::token_bucket> disk{{.bytes_per_second = 10u << 20}};
    constexpr std::size_t groups = 100;
    std::vector<throttle::shared<throttle::token_bucket>> copies(groups, disk);
    std::vector<instant> free(groups, at(seconds(1)));
    std::vector<u64> moved(groups);
    for (instant now = at(seconds(1)); now < at(seconds(11)); now = now + milliseconds(1)) {
        for (std::size_t i = 0; i < groups; ++i) {
            if (free[i] > now) continue;
            free[i] = copies[i].admit({bulk_use::save, 32u << 10, false}, now);
            moved[i] += 32u << 10;
        }
    }
    const u64 all = std::accumulate(moved.begin(), moved.end(), u64{0});
    CHECK(all >= u64{100u << 20} / 100 * 95);
    CHECK(all <= u64{100u << 20} / 100 * 105);
    CHECK(*std::min_element(moved.begin(), moved.end()) >= all / groups / 2);
}

TEST_CASE("a shared throttle is changed for everybody, from any thread") {
    throttle::shared<throttle::token_bucket> one, other = one, apart;
    one.change([](auto& bucket) { bucket.bytes_per_second = 0; });
    CHECK_FALSE(other.validate());
    CHECK(apart.validate());
    one.change([](auto& bucket) { bucket.bytes_per_second = 1u << 30; });
    std::thread beside([&] {
        for (int i = 0; i < 1000; ++i) (void)other.admit({bulk_use::save, 4096, false}, at({i}));
    });
    for (int i = 0; i < 1000; ++i) (void)one.admit({bulk_use::save, 4096, false}, at({i}));
    beside.join();
    const instant next = one.admit({bulk_use::save, 1, false}, at({1000}));
    CHECK(next > at(milliseconds(6)));  // 8 MiB at 1 GiB/s, less the burst
    CHECK(next < at(milliseconds(8)));
}
