// An install whose leader is lost goes on with what it has, under the next one's snapshot.

#include <doctest/doctest.h>

#include <deque>

#include <node/support/shelf_trio.hpp>

using namespace node_tests;

namespace {

constexpr u32 registers = 34'000;  // a hundred chunks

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

// The share of the second snapshot, in percent, that its leader sends.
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

TEST_CASE("a leader is lost half-way, a hundredth has changed: at most 55 % travel after that") {
    CHECK(chunks_sent_by_second_leader(true) <= 55);
    CHECK(chunks_sent_by_second_leader(false) >= 100);
}
