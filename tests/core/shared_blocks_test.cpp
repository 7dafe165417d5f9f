#include <raftkit/core/shared_blocks.hpp>

#include <doctest/doctest.h>

#include <deque>
#include <vector>

#include <raftkit/base/prng.hpp>
#include <raftkit/core/log_tail.hpp>

namespace shared_blocks_tests {

using namespace raftkit;

// The part of a leader that uses the shared memory.
struct writer {
    block_pool unused;
    run_builder builder;
    core::log_tail tail{{}};
    core::log_cursor cursor;

    explicit writer(core::shared_blocks& shared) : builder(unused, &shared) {
        tail.count_in(&shared);
    }
    writer(writer&&) = delete;
    ~writer() { tail.count_in(nullptr); }

    void append(std::size_t bytes) {
        const std::vector<std::byte> body(bytes, std::byte{7});
        tail.append(builder.append({tail.last().next(), {1}}, entry_kind::command, body, 0));
    }
    // Verifies the entries that were appended since the last call, and returns the number of runs.
    u32 end_batch() {
        builder.end_batch();
        u32 runs = 0;
        for (; cursor.index <= tail.last(); ++runs) {
            const run_view taken = tail.take(cursor, tail.last(), {});
            REQUIRE(check_run(taken.span(), taken.first, taken.term, taken.count).sound);
        }
        return runs;
    }
};

TEST_CASE("a thousand groups with one small entry each share one block") {
    core::shared_blocks shared;
    std::deque<writer> groups;
    for (int count = 0; count < 1000; ++count) {
        groups.emplace_back(shared).append(100);
        groups.back().end_batch();
    }
    CHECK(shared.bytes() == block_bytes);
    groups.pop_back();
    CHECK(shared.bytes() == block_bytes);
    for (writer& each : groups) each.tail.evict_all({1});
    CHECK(shared.bytes() == 0);
}

TEST_CASE("the batches of groups that append alternately stay contiguous") {
    core::shared_blocks shared;
    writer one(shared), other(shared);
    for (const u32 runs_max : {8U, 1U, 1U}) {
        for (int count = 0; count < 100; ++count) one.append(50), other.append(50);
        CHECK(one.end_batch() <= runs_max);
        CHECK(other.end_batch() <= runs_max);
    }
}

TEST_CASE("groups never overwrite each other's entries in shared blocks") {
    prng random(1);
    core::shared_blocks shared;
    std::deque<writer> groups;
    for (int count = 0; count < 4; ++count) groups.emplace_back(shared);
    for (int step = 0; step < 3000; ++step) {
        writer& one = groups[random.below(groups.size())];
        one.append(random.below(300) == 0 ? block_bytes : random.below(2000));
        if (random.below(5) != 0) continue;
        const index_t earlier = one.cursor.index.previous();
        one.end_batch();
        one.tail.evict_all(earlier);
    }
    for (writer& each : groups) {
        each.end_batch();
        each.tail.evict_all(each.tail.last());
        CHECK(each.tail.block_bytes_held() == 0);
    }
    CHECK(shared.bytes() == 0);
}

}  // namespace shared_blocks_tests
