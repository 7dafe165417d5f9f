// When a follower retries a forwarded request, on links with long round trips or little bandwidth.

#include <support/network_cluster.hpp>

using namespace network_tests;

namespace {

struct forwarding_cluster : network_cluster {
    explicit forwarding_cluster(const link_limits& limits) {
        enable_forwarding();
        net().limit(all, limits);
        entries_before = status(first_leader).last;
    }
    u64 new_entries() {
        run(seconds(3));
        return status(first_leader).last.value - entries_before.value;
    }

    node_id first_leader = leader();
    node_id follower = other_than(first_leader, 0);
    index_t entries_before;
};

}  // namespace

TEST_CASE("each forwarded request enters the log once at a round-trip time of 150 ms") {
    forwarding_cluster nodes({0, milliseconds(75)});
    for (int count = 0; count < 30; ++count)
        REQUIRE(nodes.succeeds(nodes.write_once(nodes.follower, 100)));
    CHECK(nodes.new_entries() == 30);
}

TEST_CASE("forwarded requests that queue on a slow link enter the log once") {
    forwarding_cluster nodes(one_megabit);
    for (int count = 0; count < 10; ++count) {
        nodes.write_once(nodes.follower, 100);
        nodes.run(milliseconds(50));
    }
    // The requests arrive twice as fast as the link carries them.
    for (int count = 0; count < 200; ++count) {
        nodes.write_once(nodes.follower, 2500, seconds(30));
        nodes.run(milliseconds(10));
    }
    REQUIRE(nodes.succeeds(nodes.requests().back()));
    CHECK(nodes.new_entries() == 210);
}

TEST_CASE("a lost forwarded request is retried after about twice the measured response time") {
    duration latency, at_most;
    SUBCASE("on a local network") { at_most = milliseconds(250); }
    SUBCASE("at a round-trip time of 150 ms") {
        latency = milliseconds(75);
        at_most = milliseconds(1000);
    }
    forwarding_cluster nodes({0, latency});
    for (int count = 0; count < 10; ++count)
        REQUIRE(nodes.succeeds(nodes.write_once(nodes.follower, 100)));
    nodes.net().cut(nodes.follower, nodes.first_leader);
    const request& lost = nodes.write_once(nodes.follower, 100);
    nodes.run(milliseconds(5));
    nodes.net().join_all();
    // Responses to later requests must not postpone the retry.
    for (int count = 0; count < 20; ++count) {
        nodes.write_once(nodes.follower, 100);
        nodes.run(milliseconds(50));
    }
    REQUIRE(nodes.succeeds(lost));
    CHECK(lost.ended - lost.began > milliseconds(200));
    CHECK(lost.ended - lost.began < at_most);
}

TEST_CASE("forwarded requests that the network reorders need only a few entries each") {
    network_cluster nodes;  // A link without limits delays each message by a random time.
    nodes.enable_forwarding();
    const node_id leader = nodes.leader();
    const index_t before = nodes.status(leader).last;
    constexpr u64 requests = 100;
    for (u64 count = 0; count < requests; ++count) {
        nodes.write_once(network_cluster::other_than(leader, 0), 100, seconds(30));
        nodes.run(microseconds(1));  // Simultaneous requests would travel in one message.
    }
    REQUIRE(nodes.succeeds(nodes.requests().back()));
    CHECK(std::ranges::all_of(nodes.requests(), &request::succeeded));
    const u64 entries = nodes.status(leader).last.value - before.value;
    REQUIRE(entries > requests);  // The table has rejected some attempts for their order.
    CHECK(entries < 4 * requests);
}

TEST_CASE("soon after a loss, each request of a steady stream again enters the log only once") {
    forwarding_cluster nodes({0, milliseconds(1)});
    const auto write_for = [&](int milliseconds_count) {
        for (int count = 0; count < milliseconds_count; ++count) {
            nodes.write_once(nodes.follower, 100);
            nodes.run(milliseconds(1));
        }
    };
    write_for(20);
    nodes.net().cut(nodes.follower, nodes.first_leader);
    write_for(3);
    nodes.net().join_all();
    write_for(400);
    nodes.entries_before = nodes.status(nodes.first_leader).last;
    write_for(200);
    CHECK(nodes.new_entries() <= 205);
    CHECK(std::ranges::all_of(nodes.requests(), &request::succeeded));
}
