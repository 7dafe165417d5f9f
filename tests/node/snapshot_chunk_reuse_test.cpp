// Tests that a snapshot install reuses the chunks it has received when a new leader sends another
// snapshot.

#include <doctest/doctest.h>

#include <deque>

#include <node/support/shelf_trio.hpp>

using namespace node_tests;

namespace {

constexpr u32 registers = 34'000;  // The snapshot has about 100 chunks.

void set_all(shelf_trio& c, u32 count, u64 value) {
    std::deque<set_command> requests;
    for (u32 key = 0; key < count; ++key) {
        c.at(c.leader()).up->propose(requests.emplace_back(key, value));
        if (key % 1000 != 999 && key != count - 1) continue;
        REQUIRE(c.run_until([&] { return requests.back().done(); }));
        REQUIRE(requests.back().ok());
        requests.clear();
    }
}

// Crashes the leader halfway through an install, and returns how many chunks the next leader sends.
// The result is also a percentage, because the snapshot has about 100 chunks.
u64 chunks_sent_by_second_leader(bool reuse) {
    shelf_trio c;
    c.options.snapshot_chunk_bytes = 4096;
    c.options.snapshot_window_chunks = c.options.snapshot_initial_credit = 2;
    c.options.snapshot_reuse = reuse;
    const u64 slow = c.far_behind(20);
    const u64 first = c.leader(), second = 6 - slow - first;
    set_all(c, registers, 1);
    c.save(first);
    set_all(c, registers / 100, 2);
    c.run(milliseconds(200));
    c.save(second);
    c.start(slow);
    REQUIRE(c.run_until([&] { return c.at(first).heard.pieces >= 52; }));
    c.stop(first);
    REQUIRE(c.run_until([&] { return c.level(slow); }));
    c.run(seconds(1));
    CHECK(c.count(slow, "staging-") + c.count(slow, "trash-") == 0);
    return c.at(second).heard.pieces;
}

}  // namespace

TEST_CASE(
    "if the leader crashes halfway and 1% of the state has changed, the next one sends at most "
    "55%") {
    CHECK(chunks_sent_by_second_leader(true) <= 55);
    CHECK(chunks_sent_by_second_leader(false) >= 100);
}
