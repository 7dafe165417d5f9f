// Damage to the log that is found while the node runs.
#include <raftkit/node/background/scrub.hpp>

#include "node/support/crash_bench.hpp"

using namespace crash_tests;

namespace {

constexpr const char* second_segment = "log/wal-0000000000000002.log";

// A cluster of one, whose log is cut in segments of seven entries.
struct lone_member : single_node<wal_host> {
    explicit lone_member(bool repairs) {
        checks_order = false;
        options.close_timeout = {};
        options.snapshot_free_min = 0;
        options.snapshot_scrub_interval = seconds(10);
        host.disk = &disk;
        host.wal = small_segments("log", 1);
        host.wal.prepare_delays = wal_options().prepare_delays;
        host.trailing_entries = 10;
        host.repairs = repairs;
        start_all();
        elect();
        for (u32 key = 0; key < 60; ++key) write(key);
    }
    ~lone_member() override { crash(1); }  // The node must not outlive `disk`.
    void start_again() {
        up->close(now);
        REQUIRE(run_until([&] { return up->closed(); }));
        opened = start(1).why();
    }
    void write(u32 key) {
        padded_command wish(key);
        REQUIRE(execute(wish).code == errc::ok);
    }

    sim_disk disk{1};
    error opened;
};

}  // namespace

TEST_CASE("entries that rot while the node serves are told; a repair begins the log behind them") {
    for (const bool repairs : {false, true}) {
        CAPTURE(repairs);
        lone_member one(repairs);
        CHECK(one.heard.damaged == 0);
        REQUIRE(one.disk.flip_bits(second_segment, 5000));
        REQUIRE(one.run_until([&] { return one.heard.damaged == 1; }));
        one.write(1);  // its state is sound
        one.run(seconds(1));
        CHECK(one.heard.published == u64{repairs});
        CHECK((one.up->status().first > index_t{14}) == repairs);
        const u64 digest = one.up->machine().digest();
        one.start_again();
        CHECK(one.opened.code == (repairs ? errc::ok : errc::corrupt));
        if (!repairs) continue;
        REQUIRE(one.run_until([&] { return one.up->status().serving_reads; }));
        CHECK(one.up->machine().digest() == digest);
        one.run(seconds(20));
        CHECK(one.heard.damaged == 1);
    }
}

TEST_CASE("an older snapshot does not hold the log behind it if nobody gets past what rotted") {
    lone_member one(true);
    for (int save = 0; save < 2; ++save) {
        asked<snapshot_ticket> ticket;
        one.up->snapshot_now(ticket);
        REQUIRE(one.run_until([&] { return ticket.done(); }));
        for (u32 key = 0; key < 40; ++key) one.write(key);
    }
    const index_t held = one.up->status().first;
    one.run(seconds(1));
    REQUIRE(one.up->status().first == held);  // behind the older one
    std::vector<std::string> segments;
    for (const std::string& path : one.disk.paths()) {
        if (path.starts_with("log/wal-")) segments.push_back(path);
    }
    REQUIRE(segments.size() > 4);
    REQUIRE(one.disk.flip_bits(segments[1], 5000));  // between the two
    REQUIRE(one.run_until([&] { return one.up->status().first > held; }));
    CHECK(one.heard.damaged == 1);
    CHECK(one.heard.published == 2);  // the newer one stands for them
}

TEST_CASE("an unreadable sector in a cold segment is repaired as corruption is") {
    lone_member one(true);
    REQUIRE(one.disk.break_sector(second_segment, 4096));
    REQUIRE(one.run_until([&] { return one.up->status().first > index_t{14}; }, seconds(30)));
    CHECK(one.heard.damaged == 1);
    CHECK(one.up->status().serving_reads);
}

TEST_CASE("a disk that fails every read of the log is reported, and checked again") {
    lone_member one(true);
    one.disk.fail(testing::disk_call::read, 1, EIO, 1000);
    REQUIRE(one.run_until([&] { return one.heard.failed == 2; }, seconds(30)));
    CHECK(one.heard.last_failed.use == bulk_use::scrub);
    CHECK(one.heard.damaged == 0);
    CHECK(one.up->status().serving_reads);
}

TEST_CASE("a start that lacks the space to skip covered corruption says so") {
    for (const bool repairs : {false, true}) {
        lone_member one(repairs);
        one.host.trailing_entries = 1000;
        one.start_again();
        one.elect();
        one.save(1);
        one.write(1);
        one.crash(1);
        REQUIRE(one.disk.flip_bits(second_segment, 5000));
        one.disk.set_capacity(one.disk.used_bytes());
        const error why = one.start(1).why();
        CHECK(why.code == errc::corrupt);
        CHECK_MESSAGE(to_string(why).find("Free some space") != std::string::npos, to_string(why));
        one.disk.set_capacity(sim_disk::unlimited);
        CHECK(one.start(1));
    }
}

TEST_CASE("a leader that cannot read entries for a learner checks its log and sends a snapshot") {
    lone_member leader(true);
    leader.start_again();    // The entries are no longer in memory.
    leader.run(seconds(3));  // The next regular check is 8 s away.
    REQUIRE(leader.disk.break_sector(second_segment, 4096));

    node_options options;
    options.who.self = {2};
    options.who.cluster = cluster_id_of("", voters({1}));
    plain_disk disk;
    recorder heard;
    test_policies rules;
    rules.observer.to = &heard;
    test_node learner(options, plain_storage(disk), recording_transport(leader.hub, heard),
                      testing::register_map{}, memory_snapshots{}, std::move(rules));
    REQUIRE(learner.open().why().code == errc::ok);
    asked<membership_change> added;
    added.next = *leader.up->members();
    added.next.members.push_back({{2}, member_role::learner, {}, 0, {}});
    leader.up->change_members(added);
    leader.after_tick = [&] { learner.poll(leader.now); };
    CHECK(leader.run_until([&] { return leader.heard.damaged != 0; }, seconds(2)));
    CHECK(leader.run_until(
        [&] { return learner.machine().digest() == leader.up->machine().digest(); }, seconds(20)));
}

TEST_CASE("a node that closes does not wait for the end of its log") {
    lone_member one(true);
    one.start_again();
    CHECK(one.opened.code == errc::ok);
}
