// A member reports that it cannot use the leader's snapshot, and bounds its quarantined snapshots.

#include <doctest/doctest.h>

#include <raftkit/remote/monitoring/readiness.hpp>

#include <node/support/shelf_trio.hpp>

namespace unusable_snapshot_test {

using namespace node_tests;

// A store that rejects every new snapshot with `*failure`, if that is an error.
struct failing_store : memory_snapshots {
    result<writer> create(const snapshot_manifest& wanted) {
        return *failure ? *failure : memory_snapshots::create(wanted);
    }
    result<u64> free_bytes() const { return disk->room; }
    const error* failure = nullptr;
    const plain_disk* disk = nullptr;
};
struct failing_host : memory_host<> {
    failing_store make_store() const { return {{shelf}, &failure, &disk}; }
    static test_policies make_policies() {
        test_policies made;
        made.corruption.on = true;
        return made;
    }
    error failure;
};

TEST_CASE("a member that cannot install a snapshot backs off, and is unhealthy until it can") {
    using health = node_health::state;
    struct row {
        error failure;
        health reported;
        const char* advice;
    };
    for (const row& each : {row{{errc::incompatible}, health::slow_apply, "upgrade it"},
                            row{{errc::io, EIO}, health::slow_apply, "check that disk"},
                            row{{errc::corrupt}, health::slow_apply, "the leader's"},
                            row{{errc::io, EMFILE}, health::no_space, "file descriptors"}}) {
        CAPTURE(each.advice);
        basic_cluster<failing_host> nodes(3);
        nodes.start_all();
        const u64 leader = nodes.elect(), lagging = nodes.follower();
        nodes.crash(lagging);
        nodes.set_many(1500);
        nodes.save(leader);
        nodes.at(lagging).failure = each.failure;
        REQUIRE(nodes.start(lagging));
        nodes.run(seconds(60));
        const node_status stuck = nodes.status(lagging);
        CHECK(nodes.at(lagging).heard.failed <= 9);
        CHECK(stuck.install_failure.code == each.failure.code);
        CHECK(to_string(stuck.install_failure).ends_with("version that wrote the data") ==
              (each.failure.code == errc::incompatible));
        CHECK(stuck.health == each.reported);
        CHECK_FALSE(stuck.ready());
        CHECK(std::string(remote::monitoring::why_not_ready(stuck)).find(each.advice) !=
              std::string::npos);

        nodes.at(lagging).failure = {};
        REQUIRE(nodes.run_until([&] { return nodes.status(lagging).ready(); }, seconds(60)));
        CHECK_FALSE(nodes.status(lagging).install_failure);
        CHECK(nodes.status(lagging).health == health::ok);
    }
}

// A state machine whose restore() fails for lack of space while `*is_full` is true.
struct cramped_machine : testing::register_map {
    result<writer> restore(const snapshot_meta& meta) {
        if (*is_full) return error{errc::no_space};
        return register_map::restore(meta);
    }
    const bool* is_full = nullptr;
};
struct cramped_host : memory_host<> {
    cramped_machine make_machine() { return {memory_host::make_machine(), &is_full}; }
    static test_policies make_policies() { return failing_host::make_policies(); }
    bool is_full = false;
};

TEST_CASE("a snapshot that could not be restored gives its space to a newer one") {
    basic_cluster<cramped_host> nodes(3, [](node_options& each) { each.snapshot_free_min = 0; });
    nodes.start_all();
    const u64 leader = nodes.elect(), lagging = nodes.follower();
    SUBCASE("the follower lags") {
        nodes.crash(lagging);
        nodes.set_many(1500);
    }
    SUBCASE("the follower has lost its state, but keeps storing entries") {
        nodes.set_many(1500);
        nodes.run(seconds(1));
        nodes.save(lagging);
        nodes.run(seconds(1));
        nodes.crash(lagging);
        nodes.checks_order = false;
    }
    nodes.save(leader);
    nodes.at(lagging).shelf = memory_snapshots(nodes.status(leader).snapshot_bytes * 3 / 2);
    nodes.at(lagging).is_full = true;
    REQUIRE(nodes.start(lagging));
    REQUIRE(nodes.run_until([&] { return nodes.at(lagging).heard.failed != 0; }));
    REQUIRE(nodes.at(lagging).heard.last_failed.use == bulk_use::restore);
    nodes.set_many(1500);
    nodes.save(leader);
    nodes.set_many(1500);
    nodes.save(leader);
    nodes.run(seconds(10));
    nodes.at(lagging).is_full = false;
    CHECK(nodes.run_until([&] { return nodes.status(lagging).ready(); }, minutes(2)));
}

TEST_CASE("a follower that lacks the space for a restore can restart, and completes a quorum") {
    basic_cluster<cramped_host> nodes(3);
    nodes.start_all();
    const u64 leader = nodes.elect(), lagging = nodes.follower();
    nodes.crash(lagging);
    nodes.set_many(1500);
    nodes.save(leader);
    nodes.at(lagging).is_full = true;
    REQUIRE(nodes.start(lagging));
    REQUIRE(nodes.run_until([&] { return nodes.at(lagging).heard.failed != 0; }));
    nodes.checks_order = false;
    nodes.crash(6 - leader - lagging);
    for (int restarts = 0; restarts < 2; ++restarts) {
        nodes.crash(lagging);
        REQUIRE(nodes.start(lagging));
        nodes.run(seconds(5));
        REQUIRE_FALSE(nodes.status(lagging).stopped);
        CHECK(nodes.status(lagging).health == node_health::state::no_space);
        nodes.set_many(1);
    }
    SUBCASE("the leader offers the same snapshot") {}
    SUBCASE("the leader has saved another snapshot") {
        nodes.set_many(100);
        nodes.save(leader);
    }
    SUBCASE("the follower restarts with enough space") {
        nodes.crash(lagging);
        nodes.at(lagging).is_full = false;
        REQUIRE(nodes.start(lagging));
    }
    SUBCASE("the follower stops without a leader, so that a supervisor restarts it") {
        nodes.crash(leader);
        REQUIRE(nodes.run_until([&] { return nodes.status(lagging).stopped; }, minutes(1)));
        CHECK(nodes.status(lagging).stop_cause.code == errc::no_space);
        nodes.crash(lagging);
        nodes.at(lagging).is_full = false;
        REQUIRE(nodes.start(lagging));
        REQUIRE(nodes.start(leader));
    }
    nodes.at(lagging).is_full = false;
    REQUIRE(nodes.run_until([&] { return nodes.status(lagging).ready(); }, minutes(2)));
    nodes.run(seconds(1));
    CHECK(nodes.values(lagging) == nodes.values(leader));
    CHECK_FALSE(nodes.status(lagging).install_failure);
}

TEST_CASE("a node without state keeps space for its snapshot, however often it restarts") {
    constexpr u64 window_bytes = 64U << 10, capacity = 2 * window_bytes;
    basic_cluster<failing_host> nodes(3, [](node_options& options) {
        options.message_bytes_max = options.snapshot_chunk_bytes = 4096;
        options.inflight_bytes_max = window_bytes;
        options.snapshot_free_min = 0;
    });
    nodes.start_all();
    const u64 leader = nodes.elect(), id = nodes.follower();
    auto& member = nodes.at(id);
    nodes.set_many(100);
    nodes.save(id);
    nodes.save(leader);
    nodes.crash(id);
    nodes.checks_order = false;  // Until its first poll, the node does not report the loss.
    member.shelf = {};
    member.failure = {errc::incompatible};
    nodes.after_tick = [&] {
        u64 used = 0;
        for (const auto& [index, entry] : member.disk.entries) used += entry.view().bytes;
        member.disk.room = capacity - std::min(capacity, used);
    };
    for (u32 key = 0; key < 400; ++key) REQUIRE_FALSE(nodes.set(key, key, 1000));
    for (int starts = 0; starts < 20; ++starts) {
        nodes.cut_off(id);
        REQUIRE(nodes.start(id));
        nodes.run(milliseconds(10));  // A real connection takes several event-loop iterations.
        nodes.cut_off(id, false);
        nodes.run(seconds(1));
        REQUIRE(nodes.status(id).phase == node_phase::needs_install);
    }
    CHECK(member.disk.room < capacity - window_bytes / 8);  // The leader does send entries.
    CHECK(member.disk.room >= window_bytes / 2);
}

struct quarantining_trio : shelf_trio {
    quarantining_trio() {
        options.snapshot_free_min = 0;
        for (u64 id = 1; id <= 3; ++id) start(id);
        led = elect();
        write(10);
    }
    // Returns the path of a new directory that looks like a quarantined snapshot.
    std::string plant(u64 index, const char* suffix = ".corrupt") {
        std::string path = "snap/snap-" + snapshot_disk::name_of({{{index}, {1}}, 7}) + suffix;
        at(led).shelf.plant(path + "/section-000.snap", std::vector<std::byte>(64U << 10));
        return path;
    }
    bool exists(const std::string& path) { return bool(at(led).shelf.files().list(path)); }

    u64 led = 0;
};

TEST_CASE_FIXTURE(quarantining_trio, "a node keeps two superseded snapshots in quarantine") {
    const std::string oldest = plant(1), second = plant(2, ".corrupt-2"), third = plant(3),
                      fourth = plant(4), renamed = plant(1, ".corrupt.keep"), later = plant(999);
    run(seconds(1));
    CHECK(exists(oldest));
    save(led);
    run(seconds(1));
    CHECK_FALSE(exists(oldest));
    CHECK_FALSE(exists(second));
    CHECK((exists(third) && exists(fourth) && exists(renamed) && exists(later)));
    CHECK(at(led).heard.failed == 0);
}

TEST_CASE_FIXTURE(quarantining_trio, "a full disk loses the superseded copies, and no other one") {
    save(led);
    write(10);
    const std::string superseded = plant(1), later = plant(status(led).applied.value);
    at(led).shelf.set_capacity(at(led).shelf.used_bytes());
    asked<snapshot_ticket> ticket;
    at(led).up->snapshot_now(ticket);
    REQUIRE(run_until([&] { return !exists(superseded); }));
    REQUIRE(run_until([&] { return at(led).heard.last_failed.use == bulk_use::scrub; }));
    CHECK(ticket.how.code == errc::no_space);
    CHECK(exists(later));
    CHECK(to_string(at(led).heard.last_failed.why).find(later) != std::string::npos);
    at(led).shelf.commit_journal();
    asked<snapshot_ticket> again;
    at(led).up->snapshot_now(again);
    REQUIRE(run_until([&] { return again.done(); }));
    CHECK_MESSAGE(again.ok(), to_string(again.how));
}

}  // namespace unusable_snapshot_test
