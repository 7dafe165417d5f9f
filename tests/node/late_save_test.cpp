// Throttled saves that must complete before the log has used up the space on their common disk.

#include <doctest/doctest.h>

#include <node/support/crash_bench.hpp>

namespace {

using namespace crash_tests;

// At this rate, one save would take about 11 seconds.
constexpr u64 slow_rate = 64U << 10;

struct adaptive_policies : test_policies {
    throttle::adaptive throttle{.busy_bytes_per_second = slow_rate};
};
struct fixed_policies : test_policies {
    throttle::token_bucket throttle{.bytes_per_second = slow_rate, .burst = 4096};
};

template <class Policies>
struct small_disk_host {
    crash_tests::sim_wal make_log(const instant& now) {
        return crash_tests::sim_wal(small_segments("log", 1), disk.files(), prompt_runner(&now));
    }
    static testing::register_map make_machine() { return {}; }
    auto make_store() { return basic_file_snapshots<testing::sim_files>("snap", disk.files()); }
    static Policies make_policies() { return {}; }

    testing::sim_disk disk{1};
};

struct write_counts {
    u32 rejected = 0, during_saves = 0;
};

// Keeps the log of one node busy during three saves. The disk has space for about four snapshots.
template <class Policies>
write_counts write_through_saves() {
    basic_cluster<small_disk_host<Policies>> one(1, [](node_options& options) {
        options.snapshot_free_min = 0;
        options.snapshot_chunk_bytes = 4096;
    });
    one.start_all();
    one.elect();
    one.set_many(60'000);
    one.save(1);
    one.run(seconds(5));
    testing::sim_disk& disk = one.at(1).disk;
    disk.commit_journal();
    disk.set_capacity(disk.used_bytes() + 3 * one.status(1).snapshot_bytes);

    write_counts seen;
    for (u32 count = 0; one.status(1).snapshots_saved < 4; ++count) {
        REQUIRE(count < 20'000);
        disk.commit_journal();
        const error why = one.set(1, count, 300);
        REQUIRE((!why || why.detail == u64(errc::no_space)));
        seen.rejected += why ? 1U : 0U;
        seen.during_saves += one.status(1).saving ? 1U : 0U;
        one.run(milliseconds(20));
    }
    return seen;
}

}  // namespace

TEST_CASE("a save outruns the adaptive throttle just enough to keep the log out of its reserve") {
    const write_counts seen = write_through_saves<adaptive_policies>();
    CHECK(seen.rejected == 0);
    CHECK(seen.during_saves > 600);  // At full speed, a save takes less time than one write.
}

TEST_CASE("a fixed limit still applies to a save that the log is waiting for") {
    const write_counts seen = write_through_saves<fixed_policies>();
    CHECK(seen.rejected != 0);
    CHECK(seen.during_saves > 3 * 450);  // Writes are about 20 ms apart.
}
