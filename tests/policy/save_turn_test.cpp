// Tests how the default trigger staggers the saves of a cluster's members.

#include <doctest/doctest.h>

#include <raftkit/policy/defaults.hpp>

using namespace raftkit;

namespace {

constexpr instant start{seconds(100).ns};

growth due_at_member(u32 rank) {
    return {.entries = 100'000,
            .bytes = 6'000'000,
            .snapshot_at = start,
            .member_count = 3,
            .member_rank = rank};
}

// Follows wake_at() as an idle node does, and returns the time until the save.
duration delay_of(trigger::standard when, const growth& since) {
    instant now = start;
    while (!when.due(since, now)) {
        REQUIRE(when.wake_at(since) > now);
        now = when.wake_at(since);
    }
    return now - start;
}

}  // namespace

TEST_CASE("members save in turn, also if the minimum spacing has held them all back") {
    for (u32 rank = 0; rank < 3; ++rank) {
        growth since = due_at_member(rank);
        CHECK(delay_of({}, since) == seconds(5) * rank);
        since.snapshot = {{7}, {1}};
        CHECK(delay_of({}, since) == seconds(30) + seconds(5) * rank);
    }
}

TEST_CASE("a log that grows quickly shortens the wait for a turn") {
    trigger::standard when;
    growth since = due_at_member(2);
    CHECK_FALSE(when.due(since, start));
    since.bytes = 8'000'000;
    CHECK_FALSE(when.due(since, start));
    ++since.bytes;
    CHECK(when.due(since, start));
    CHECK(when.wake_at(since) > start + minutes(59));
}

TEST_CASE("the captures of peers delay a save only for a limited time") {
    growth since = due_at_member(0);
    since.peer_capturing = true;
    CHECK(delay_of({}, since) == seconds(30));
}

TEST_CASE("a chosen threshold, a spacing of 0 and a shutdown wait for no turn") {
    growth since = due_at_member(2);
    CHECK(delay_of({.entries = {.count = 50'000}}, since) == duration{});
    CHECK(delay_of({.relative_bytes = {.bytes_min = 1000}}, since) == duration{});
    CHECK(delay_of({.apart = {}}, since) == duration{});
    since.closing = true;
    CHECK(delay_of({}, since) == duration{});
}
