// A leader rejects the writes that its links cannot carry in time, and only those.

#include <support/network_cluster.hpp>

using namespace network_tests;

namespace {

// Writes `bytes` at `node` every `interval`, for `time`.
void write_steadily(network_cluster& nodes, node_id node, u32 bytes, duration interval,
                    duration time) {
    for (const instant end = nodes.now() + time; nodes.now() < end; nodes.run(interval))
        nodes.write(node, bytes);
}

// Writes 1 MB at once, which is 8 seconds' worth of the steady load in these tests.
void write_burst(network_cluster& nodes) {
    const node_id leader = nodes.leader();
    for (int count = 0; count < 20; ++count) nodes.write(leader, 50'000);
    nodes.run(seconds(2));
}

bool is_rejected(const request& write) { return write.result.code == errc::busy; }

// Returns the number of writes that began at `since` or later and were rejected.
u64 rejected_since(const network_cluster& nodes, instant since) {
    u64 count = 0;
    for (const request& each : nodes.requests()) count += each.began >= since && is_rejected(each);
    return count;
}

}  // namespace

TEST_CASE("an overloaded link stays busy with writes that succeed, and the rest fail at once") {
    u32 bytes = 0;
    link_limits limits = one_megabit;
    SUBCASE("small writes") { bytes = 5000; }
    SUBCASE("writes that take most of a second each") { bytes = 100'000; }
    SUBCASE("a round-trip time of 150 ms") {
        bytes = 10'000;
        limits.latency = milliseconds(75);
    }
    network_cluster nodes;
    nodes.net().limit(nodes.all, limits);
    const u64 campaigns = nodes.campaigns();
    const instant end = nodes.now() + seconds(15);
    const duration interval = seconds(bytes) / static_cast<i64>(2 * limits.bytes_per_second);
    write_steadily(nodes, nodes.leader(), bytes, interval, seconds(15));
    nodes.run(seconds(5));
    u64 successful_bytes = 0, failed_otherwise = 0, rejected_late = 0, rejected_but_executed = 0;
    for (const request& each : nodes.requests()) {
        if (each.succeeded() && each.ended <= end) successful_bytes += bytes;
        failed_otherwise += !each.succeeded() && !is_rejected(each);
        rejected_late += is_rejected(each) && each.ended - each.began > milliseconds(10);
        rejected_but_executed += is_rejected(each) && nodes.was_executed(each);
    }
    CHECK(successful_bytes > limits.bytes_per_second * 15 * 9 / 10);
    CHECK(rejected_since(nodes, {}) > nodes.requests().size() / 4);
    CHECK(failed_otherwise == 0);
    CHECK(rejected_late == 0);
    CHECK(rejected_but_executed == 0);
    CHECK(nodes.campaigns() == campaigns);
}

TEST_CASE("under overload, the deadline decides which write is rejected") {
    network_cluster nodes;
    nodes.enable_forwarding();
    nodes.net().limit(nodes.all, one_megabit);
    const node_id leader = nodes.leader();
    write_steadily(nodes, leader, 5000, milliseconds(20), seconds(3));
    const request& hurried = nodes.write(leader, 100, seconds(1));
    const request& idempotent = nodes.write_once(leader, 100, seconds(1));
    const request& patient = nodes.write(leader, 100, seconds(30));
    nodes.run(milliseconds(5));
    CHECK(is_rejected(hurried));
    CHECK(to_string(hurried.result).find("before its deadline") != std::string::npos);
    CHECK(is_rejected(idempotent));
    CHECK(nodes.succeeds(patient));
}

TEST_CASE("rejections end with the overload") {
    network_cluster nodes;
    nodes.net().limit(nodes.all, one_megabit);
    const node_id leader = nodes.leader();
    write_steadily(nodes, leader, 5000, milliseconds(20), seconds(5));
    REQUIRE(rejected_since(nodes, {}) != 0);
    SUBCASE("the link recovers while the load continues") {
        nodes.net().heal();
        write_steadily(nodes, leader, 5000, milliseconds(20), milliseconds(1200));
    }
    SUBCASE("the link recovers while the cluster is idle") {
        // The backlog drains on the slow link, so no commit reveals the recovery.
        nodes.run(seconds(6));
        nodes.net().heal();
    }
    const instant recovered = nodes.now();
    write_burst(nodes);
    CHECK(rejected_since(nodes, recovered) == 0);
}

TEST_CASE("a cluster that is not overloaded rejects no write") {
    network_cluster nodes;
    const node_id leader = nodes.leader();
    const auto steady_load = [&](duration time) {
        write_steadily(nodes, nodes.leader(), 2500, milliseconds(20), time);
    };
    SUBCASE("on a fast network") { steady_load(seconds(1)); }
    SUBCASE("at a round-trip time of 400 ms") {
        nodes.net().limit(nodes.all, {0, milliseconds(200)});
        steady_load(seconds(2));
    }
    SUBCASE("during and after a stall of all disks") {
        steady_load(milliseconds(200));
        for (const node_id id : nodes.all) nodes.seat(id).slow_disk(seconds(4), milliseconds(50));
        steady_load(milliseconds(4040));
    }
    SUBCASE("after an election") {
        steady_load(milliseconds(200));
        nodes.net().partition(nodes.all, {leader});
        write_steadily(nodes, leader, 2500, milliseconds(20), milliseconds(900));
        REQUIRE(nodes.run_until([&] { return nodes.leader() && nodes.leader() != leader; }));
        nodes.net().join_all();
    }
    SUBCASE("behind one large write on a slow link") {
        nodes.net().limit(nodes.all, one_megabit);
        write_steadily(nodes, leader, 100, milliseconds(20), milliseconds(200));
        const request& large = nodes.write(leader, 550'000);
        write_steadily(nodes, leader, 100, milliseconds(20), seconds(5));
        CHECK(large.succeeded());
        nodes.net().heal();
    }
    write_burst(nodes);
    CHECK(rejected_since(nodes, {}) == 0);
    CHECK(nodes.requests().back().succeeded());
}
