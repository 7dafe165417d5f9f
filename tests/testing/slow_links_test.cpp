// Liveness while heartbeats wait behind large messages, and the safety of reads meanwhile.

#include <support/network_cluster.hpp>

using namespace network_tests;

namespace {

constexpr u32 mebibyte = 1U << 20;

bool all_peers_active(const node_status& leader) {
    return leader.peer_count == 2 && leader.peers[0].active && leader.peers[1].active;
}

void with_leases(node_options& options) { options.lease_reads = true; }

}  // namespace

TEST_CASE("a write of 4 MiB at 10 Mbit/s is acknowledged without a campaign") {
    network_cluster nodes;
    nodes.net().limit(nodes.all, ten_megabits);
    const node_id leader = nodes.leader();
    const u64 campaigns = nodes.campaigns();
    const request& large = nodes.write(leader, 4 * mebibyte);
    bool stayed_active = true;
    REQUIRE(nodes.run_until([&] {
        stayed_active &= all_peers_active(nodes.status(leader));
        return large.done;
    }));
    CHECK(large.succeeded());
    CHECK(large.ended - large.began > seconds(3));
    CHECK(stayed_active);
    CHECK(nodes.campaigns() == campaigns);
    CHECK(nodes.net().link(leader, nodes.other_than(leader, 0))->transmitted_bytes() <
          4 * mebibyte + 20'000);
}

TEST_CASE("a follower that is receiving a large message denies its vote to a disconnected one") {
    network_cluster nodes;
    nodes.net().limit(nodes.all, one_megabit);
    const node_id leader = nodes.leader();
    const node_id disconnected = nodes.other_than(leader, 0);
    const term_t term = nodes.status(leader).term;
    const u64 campaigns = nodes.campaigns();
    nodes.net().cut(leader, disconnected);
    CHECK(nodes.succeeds(nodes.write(leader, mebibyte / 2)));
    CHECK(nodes.campaigns() > campaigns);
    CHECK(nodes.status(disconnected).term == term);
}

TEST_CASE("a follower that returns receives a large entry once") {
    network_cluster nodes;
    const node_id leader = nodes.leader();
    const node_id returning = nodes.other_than(leader, 0);
    nodes.seat(returning).kill(death::process, sim_seat::for_good);
    REQUIRE(nodes.succeeds(nodes.write(leader, mebibyte / 2)));
    nodes.net().limit(nodes.all, one_megabit);
    nodes.seat(returning).start();
    REQUIRE(nodes.run_until(
        [&] { return nodes.status(returning).commit == nodes.status(leader).commit; }));
    const limited_link& link = *nodes.net().link(leader, returning);
    CHECK(link.transmitted_bytes() + link.queued_bytes() < mebibyte / 2 + 20'000);
    CHECK(nodes.campaigns() ==
          nodes.status(leader).elections + nodes.status(nodes.other_than(leader, 1)).elections);
}

TEST_CASE("snapshot chunks that share a slow link with a large write cause no campaign") {
    network_cluster nodes;
    nodes.net().limit(nodes.all, one_megabit);
    const node_id leader = nodes.leader();
    const u64 campaigns = nodes.campaigns();
    const std::vector<std::byte> data(256U << 10);
    for (int chunk = 0; chunk < 2; ++chunk) {
        for (const u64 which : {0U, 1U}) {
            const snapshot_piece piece{{}, {}, 0, 0, bytes_view::of(data)};
            nodes.net().send(leader, bulk_envelope{nodes.other_than(leader, which), 0, piece});
        }
    }
    CHECK(nodes.succeeds(nodes.write(leader, 200'000)));
    CHECK(nodes.net().link(leader, nodes.other_than(leader, 0))->queued_bytes() != 0);
    CHECK(nodes.campaigns() == campaigns);
}

TEST_CASE("forwarded requests that delay a follower's replies do not depose the leader") {
    network_cluster nodes;
    nodes.enable_forwarding();
    const node_id leader = nodes.leader();
    const node_id follower = nodes.other_than(leader, 0);
    nodes.seat(nodes.other_than(leader, 1)).kill(death::process, sim_seat::for_good);
    nodes.net().limit(follower, leader, one_megabit);
    const u64 campaigns = nodes.campaigns();
    u32 bytes = 0;
    SUBCASE("large requests") { bytes = 50'000; }
    SUBCASE("requests that fit into one packet") { bytes = 1000; }
    for (u32 sent = 0; sent < 400'000; sent += bytes)
        nodes.write_once(follower, bytes, seconds(30));
    CHECK(nodes.succeeds(nodes.requests().back()));
    CHECK(nodes.campaigns() == campaigns);
}

TEST_CASE("a leader that stops or trickles in the middle of a message is replaced") {
    network_cluster nodes;
    nodes.net().limit(nodes.all, one_megabit);
    const node_id old_leader = nodes.leader();
    nodes.write(old_leader, mebibyte);
    nodes.run(milliseconds(500));
    u64 bytes_per_second = 0;
    duration at_least, at_most = seconds(5);
    SUBCASE("the link is cut") { nodes.net().partition(nodes.all, {old_leader}); }
    SUBCASE("the link is too slow to count") { bytes_per_second = 4000; }
    SUBCASE("the message takes more than 30 election timeouts") {
        bytes_per_second = 20'000;
        at_least = seconds(28);
        at_most = seconds(35);
    }
    for (const u64 which : {0U, 1U}) {
        if (bytes_per_second != 0)
            nodes.net().limit(old_leader, nodes.other_than(old_leader, which), {bytes_per_second});
    }
    const instant began = nodes.now();
    const auto replaced = [&] { return nodes.leader() && nodes.leader() != old_leader; };
    REQUIRE(nodes.run_until(replaced, at_most));
    CHECK(nodes.now() - began > at_least);
    CHECK(nodes.succeeds(nodes.write(nodes.leader(), 100)));
}

TEST_CASE("progress on the leader's message neither confirms a read nor extends a lease") {
    for (const auto adjust : {static_cast<void (*)(node_options&)>(nullptr), &with_leases}) {
        network_cluster nodes(adjust);
        nodes.net().limit(nodes.all, one_megabit);
        const node_id leader = nodes.leader();
        const request& large = nodes.write(leader, mebibyte / 2);
        nodes.run(milliseconds(10));
        const request& early = nodes.read(leader);
        nodes.run(milliseconds(1200));
        CHECK(early.done == (adjust != nullptr));  // Only the earlier lease can have served it.
        const request& late = nodes.read(leader);
        REQUIRE(nodes.succeeds(large));
        REQUIRE(nodes.succeeds(late));
        CHECK(late.ended - large.began > seconds(4));
    }
}

TEST_CASE("a deposed leader serves no read while old messages still arrive from a follower") {
    network_cluster nodes(&with_leases);
    nodes.enable_forwarding();
    const node_id old_leader = nodes.leader();
    const node_id follower = nodes.other_than(old_leader, 0);
    nodes.net().limit(follower, old_leader, one_megabit);
    for (int count = 0; count < 20; ++count) nodes.write_once(follower, 60'000);
    nodes.run(milliseconds(10));
    nodes.net().cut(nodes.other_than(old_leader, 1), old_leader);
    for (const u64 which : {0U, 1U})
        nodes.net().cut(old_leader, nodes.other_than(old_leader, which));
    REQUIRE(nodes.run_until([&] { return nodes.leader() && nodes.leader() != old_leader; }));
    REQUIRE(nodes.succeeds(nodes.write(nodes.leader(), 100)));
    REQUIRE(nodes.seat(old_leader).leads());
    CHECK_FALSE(nodes.succeeds(nodes.read(old_leader, seconds(2))));
}

TEST_CASE("a leader whose followers' replies are late is replaced within five election timeouts") {
    network_cluster nodes;
    const node_id leader = nodes.leader();
    // At 300 bytes per second, a link carries fewer replies than the heartbeats cause.
    for (const u64 which : {0U, 1U})
        nodes.net().limit(nodes.other_than(leader, which), leader, {300});
    SUBCASE("with few bytes in flight") {}
    SUBCASE("with many small writes in flight") {
        for (int count = 0; count < 200; ++count) {
            nodes.write(leader, 1000);
            nodes.run(milliseconds(1));
        }
    }
    for (int count = 0; count < 50; ++count) {
        nodes.write(leader, 100);
        nodes.run(milliseconds(100));
    }
    REQUIRE(nodes.leader());
    CHECK(nodes.leader() != leader);
    const term_t term = nodes.status(nodes.leader()).term;
    nodes.run(seconds(20));
    CHECK(nodes.succeeds(nodes.write(nodes.leader(), 100)));
    CHECK(nodes.status(nodes.leader()).term == term);
}

TEST_CASE("a leader whose late replies still acknowledge entries is replaced just as soon") {
    u32 bytes = 10'000;
    duration interval = milliseconds(100), timeout = seconds(60);
    void (*adjust)(node_options&) = nullptr;
    bool forwards = false;
    SUBCASE("the writes have a long timeout") {}
    SUBCASE("a forwarded request holds up all replies of one follower") { forwards = true; }
    SUBCASE("the writes time out, and outnumber the heartbeats") {
        interval = milliseconds(10);
        timeout = seconds(2);
    }
    SUBCASE("the writes are large") {
        bytes = 70'000;
        interval = milliseconds(250);
    }
    SUBCASE("the delay grows slowly, because one message is in flight at a time") {
        bytes = 1000;
        adjust = [](node_options& options) { options.inflight_messages_max = 1; };
    }
    network_cluster nodes(adjust);
    nodes.enable_forwarding();
    const node_id leader = nodes.leader();
    for (const u64 which : {0U, 1U})
        nodes.net().limit(nodes.other_than(leader, which), leader, {600});
    if (forwards) nodes.write_once(nodes.other_than(leader, 0), 20'000, timeout);
    for (const instant end = nodes.now() + seconds(5);
         nodes.now() < end && nodes.leader() == leader; nodes.run(interval))
        nodes.write(leader, bytes, timeout);
    CHECK(nodes.leader() != leader);
}

TEST_CASE("a follower that acknowledges no entries does not hide a slow inbound link") {
    network_cluster nodes;
    const node_id leader = nodes.leader();
    nodes.seat(nodes.other_than(leader, 0)).impair(swarm::impairment::hung_disk);
    for (const u64 which : {0U, 1U})
        nodes.net().limit(nodes.other_than(leader, which), leader, {400});
    for (int count = 0; count < 20; ++count) {
        nodes.write(leader, 70'000, seconds(60));
        nodes.run(milliseconds(250));
    }
    CHECK_FALSE(nodes.seat(leader).leads());
}

TEST_CASE("a node that receives votes in time but replies too late does not win every election") {
    network_cluster nodes([](node_options& options) {
        options.election_timeout_max = seconds(4);
        options.priority = 0;
    });
    const node_id first = nodes.leader();
    const node_id slow = nodes.other_than(first, 0);
    node_options preferred = nodes.seat(slow).node().options();
    preferred.priority = 100;
    REQUIRE(nodes.seat(slow).node().reconfigure(preferred));
    for (const u64 which : {0U, 1U})
        nodes.net().slow(nodes.other_than(slow, which), slow, milliseconds(1050));
    REQUIRE(nodes.run_until([&] { return nodes.seat(slow).leads(); }, seconds(30)));
    REQUIRE(nodes.run_until([&] { return !nodes.seat(slow).leads(); }));
    const u64 campaigns = nodes.status(slow).elections;
    nodes.run(seconds(4));
    CHECK(nodes.status(slow).elections == campaigns);
    REQUIRE(nodes.run_until([&] { return bool(nodes.leader()); }));
    CHECK(nodes.succeeds(nodes.write(nodes.leader(), 100)));
}

TEST_CASE("a leader stays while its outbound links are overloaded for minutes") {
    network_cluster nodes;
    nodes.net().limit(nodes.all, {20'000, milliseconds(10)});
    const node_id leader = nodes.leader();
    const u64 campaigns = nodes.campaigns();
    for (int count = 0; count < 600; ++count) {
        nodes.write(leader, 4000, seconds(60));
        nodes.run(milliseconds(200));
    }
    CHECK(nodes.succeeds(nodes.requests().back()));
    CHECK(nodes.requests().back().ended - nodes.requests().back().began > seconds(5));
    CHECK(nodes.campaigns() == campaigns);
}

TEST_CASE("a leader stays healthy while large writes move over a thin link") {
    network_cluster nodes;
    nodes.enable_forwarding();
    nodes.net().limit(nodes.all, one_megabit);
    const node_id leader = nodes.leader();
    const u64 campaigns = nodes.campaigns();
    SUBCASE("to the followers") { nodes.write(leader, mebibyte, seconds(30)); }
    SUBCASE("from both followers") {
        for (u64 count = 0; count < 24; ++count)
            nodes.write_once(nodes.other_than(leader, count % 2), 50'000, seconds(30));
    }
    bool healthy = true;
    const auto done = [&] {
        healthy &= nodes.status(leader).health == node_health::state::ok;
        return nodes.requests().back().done;
    };
    REQUIRE(nodes.run_until(done, seconds(30)));
    CHECK(nodes.requests().back().succeeded());
    CHECK(healthy);
    CHECK(nodes.campaigns() == campaigns);
}
