// The disk space that a node reserves for its next directory snapshot.

#include <doctest/doctest.h>

#include <node/support/crash_bench.hpp>
#include <support/table_files.hpp>

namespace {

using namespace crash_tests;
using tables = testing_support::table_files<testing::sim_files>;

struct directory_host {
    crash_tests::sim_wal make_log(const instant& now) {
        return crash_tests::sim_wal(crash_tests::small_segments("log", 1), disk.files(),
                                    crash_tests::prompt_runner(&now));
    }
    auto make_machine() { return checkpoints::adapter<tables>(tables("db", disk.files())); }
    auto make_store() { return basic_file_snapshots<testing::sim_files>("snap", disk.files()); }
    static test_policies make_policies() { return {}; }

    testing::sim_disk disk{1};
};

}  // namespace

TEST_CASE("a node reserves no space for the files that its next snapshot will link") {
    constexpr u32 table_bytes = 4000;
    basic_cluster<directory_host> one(1,
                                      [](node_options& options) { options.snapshot_free_min = 0; });
    one.start_all();
    one.elect();
    const auto add_tables = [&](u32 count) {
        for (u32 key = 0; key < count; ++key) REQUIRE_FALSE(one.set(key, 0, table_bytes));
    };
    for (const u32 count : {100U, 1U}) {
        add_tables(count);
        one.save(1);
    }
    one.run(seconds(5));

    testing::sim_disk& disk = one.at(1).disk;
    disk.commit_journal();
    disk.set_capacity(disk.used_bytes() + u64{100} * table_bytes);
    add_tables(16);
    one.run(seconds(1));
    CHECK(one.status(1).snapshots_saved == 2);
}
