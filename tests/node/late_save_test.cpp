// Throttled saves that must complete before the log has used up the space on their common disk.

#include <doctest/doctest.h>

#include <node/support/crash_bench.hpp>

namespace {

using namespace crash_tests;

// At this rate, one save would take about 11 seconds.
constexpr u64 slow_rate = 64U << 10;
constexpr u32 writes_per_slow_save = 530;

struct adaptive_policies : test_policies {
    throttle::adaptive throttle{.busy_bytes_per_second = slow_rate};
};
struct fixed_policies : test_policies {
    throttle::token_bucket throttle{.bytes_per_second = slow_rate, .burst = 4096};
};

using file_store = basic_file_snapshots<testing::sim_files>;
struct store_with_failing_removal : file_store {
    result<void> remove(snapshot_id id) {
        return *fails ? result<void>(error{errc::io}) : file_store::remove(id);
    }
    const bool* fails;
};

template <class Policies>
struct small_disk_host {
    crash_tests::sim_wal make_log(const instant& now) {
        return crash_tests::sim_wal(small_segments("log", 1), disk.files(), prompt_runner(&now));
    }
    static testing::register_map make_machine() { return {}; }
    store_with_failing_removal make_store() {
        return {file_store("snap", disk.files()), &removal_fails};
    }
    static Policies make_policies() { return {}; }

    testing::sim_disk disk{1};
    bool removal_fails = false;
};

// One node with one snapshot, on a disk that has space for about three more.
template <class Policies>
class small_disk {
public:
    explicit small_disk(bool verifies = false) {
        node_options& options = one_.at(1).options;
        options.snapshot_free_min = 0;
        options.snapshot_chunk_bytes = 4096;
        options.snapshot_verify_published = verifies;
        one_.start_all();
        one_.elect();
        one_.set_many(60'000);
        one_.save(1);
        one_.run(seconds(5));
        testing::sim_disk& disk = one_.at(1).disk;
        disk.commit_journal();
        disk.set_capacity(disk.used_bytes() + 3 * status().snapshot_bytes);
    }
    node_status status() { return one_.status(1); }
    void fail_removals() { one_.at(1).removal_fails = true; }
    // Returns false if the node rejects the command for lack of space.
    bool write(u32 bytes) {
        one_.at(1).disk.commit_journal();
        const error why = one_.set(1, 1, bytes);
        REQUIRE((!why || why.detail == u64(errc::no_space)));
        return !why;
    }
    // Keeps the log busy until the node has completed `count` more saves.
    void write_through_saves(u64 count) {
        const u64 last_save = status().snapshots_saved + count;
        for (u32 written = 0; status().snapshots_saved < last_save; ++written) {
            REQUIRE(written < 20'000);
            rejected += write(300) ? 0U : 1U;
            writes_during_saves += status().saving ? 1U : 0U;
            one_.run(milliseconds(20));
        }
    }

    u32 rejected = 0, writes_during_saves = 0;

private:
    basic_cluster<small_disk_host<Policies>> one_{1};
};

}  // namespace

TEST_CASE("a save outruns the adaptive throttle just enough to keep the log out of its reserve") {
    for (const bool verifies : {false, true}) {
        CAPTURE(verifies);
        small_disk<adaptive_policies> node(verifies);
        node.write_through_saves(3);
        CHECK(node.rejected == 0);
        // The log lasts for about half of a slow save. A save in a few bursts ends much earlier.
        CHECK(node.writes_during_saves > 3 * writes_per_slow_save * 3 / 8);
    }
}

TEST_CASE("a fixed limit still applies to a save that the log is waiting for") {
    small_disk<fixed_policies> node;
    node.write_through_saves(3);
    CHECK(node.rejected != 0);
    CHECK(node.writes_during_saves > 3 * writes_per_slow_save * 7 / 8);
}

TEST_CASE("a node relies on the removal of its previous snapshot only for a few commands") {
    constexpr u32 command_bytes = 1000;
    small_disk<adaptive_policies> node;
    node.fail_removals();
    node.write_through_saves(1);
    REQUIRE(node.rejected == 0);
    u64 accepted_bytes = 0;
    while (node.write(command_bytes)) accepted_bytes += command_bytes;
    CHECK(accepted_bytes != 0);
    CHECK(accepted_bytes < node.status().snapshot_bytes / 32);
}
