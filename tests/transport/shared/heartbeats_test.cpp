// Batched heartbeats, and the signs of life that replace them on a slow link.
#include <raftkit/transport/shared/router.hpp>

#include <doctest/doctest.h>

#include "transport/shared/scripted_hosts.hpp"

namespace shared_heartbeats_test {

using namespace host_support;

TEST_CASE("an idle group's heartbeat is recorded on both sides without waking either") {
    pair net;
    net.make_idle();
    net.beat();
    net.beat();
    CHECK_FALSE(net.one.was_woken());
    CHECK_FALSE(net.two.was_woken());
    CHECK(net.two.poll() == "heard1:5");
    CHECK(net.two.heard_at == net.now);
    CHECK(net.one.poll() == "heard2:5");
    CHECK(net.one.poll() == "");
    CHECK(net.counters(1).idle_leaders == 1);
}

TEST_CASE("a follower answers no unless its leader, term and commit index all match") {
    pair net;
    net.make_idle();
    SUBCASE("another leader") { net.two.follow(3, 5, 40); }
    SUBCASE("another term") { net.two.follow(1, 6, 40); }
    SUBCASE("another commit index") { net.two.follow(1, 5, 39); }
    SUBCASE("not a follower") { net.two.transport.report({{}, {1}, {5}, {40}}); }
    SUBCASE("closed") {
        net.two.transport.close();
        (void)net.intercept();
    }
    net.beat();
    CHECK(net.two.poll() == "");
    CHECK(net.one.was_woken());
    CHECK(net.one.poll() == "no2:5");
}

TEST_CASE("a batch from a data directory that has not passed the identity checks is rejected") {
    pair net;
    net.make_idle();
    SUBCASE("the heartbeat") {
        net.one.transport.begin_again(directory(11));
        (void)net.intercept();
        net.beat();
        CHECK(net.two.poll() == "");
    }
    SUBCASE("the heartbeat of a rejected peer") {
        net.two.transport.know({1}, directory(11));
        (void)net.intercept();
        net.beat();
        CHECK(net.two.poll() == "down1 rejects1");
    }
    SUBCASE("the reply") {
        net.two.transport.begin_again(directory(22));
        (void)net.intercept();
        net.beat();
    }
    CHECK(net.one.poll() == "no2:5");
}

TEST_CASE("a leader's heartbeats follow the reachability and membership of its peers") {
    pair net;
    net.make_idle();
    net.report(1, &link_sink::on_connection, 2, 0);
    net.beat();
    CHECK(net.two.poll() == "");
    net.report(1, &link_sink::on_connection, 2, 102);
    net.settle();
    net.beat();
    CHECK(net.two.poll() == "heard1:5");
    net.one.transport.members(members_of({1}));
    net.one.transport.members(members_of({1, 2}));
    net.beat();
    CHECK(net.two.poll() == "heard1:5");
}

TEST_CASE("repeated rejections of a heartbeat are queued once per poll") {
    pair net;
    net.make_idle();
    net.two.follow(1, 5, 39);
    for (int polls = 0; polls < 2; ++polls) {
        net.beat();
        net.beat();
        CHECK(net.one.poll() == "no2:5");
    }
}

TEST_CASE("a reply from an earlier term is ignored") {
    pair net;
    net.make_idle();
    net.send_batches();
    net.deliver(net.intercept());
    net.one.lead(7, 41);
    net.settle();
    CHECK(net.one.poll() == "");
}

TEST_CASE("heartbeats stop when the leader is no longer idle, closes, or removes the peer") {
    pair net;
    net.make_idle();
    SUBCASE("no longer idle") { net.one.transport.report({}); }
    SUBCASE("removes the peer") { net.one.transport.members(members_of({1})); }
    SUBCASE("closes") {
        net.one.transport.close();
        (void)net.intercept();
    }
    net.beat();
    CHECK(net.two.poll() == "");
    CHECK(net.counters(1).heartbeats_sent == 0);
}

TEST_CASE("a recorded heartbeat is delivered before queued messages and crash notices") {
    pair net;
    net.make_idle();
    net.one.send(2, 3);
    net.beat();
    net.report(2, &link_sink::on_connection, 1, 0);
    net.report(2, &link_sink::on_exit, 1, 101);
    CHECK(net.two.poll() == "heard1:5 term1:3 down1 exited1:1");
}

TEST_CASE("a large batch is split, and covers exactly the idle groups") {
    router_options options;
    options.batch_items_max = 7;
    hosts net(options);
    for (u64 group = 0; group < 100; ++group) {
        net.open(1, group << 33U).lead(group + 1, group << 20U);
        net.open(2, group << 33U).follow(1, group + 1, group << 20U);
    }
    for (u64 group = 0; group < 100; group += 3) net.replicas[2 * group].transport.close();
    net.settle_and_poll();
    net.send_batches();
    CHECK(net.in_flight.size() == 10 + 5);  // The five other directions carry an empty batch.
    net.settle();
    for (u64 group = 0; group < 100; ++group) {
        const std::string heard = group % 3 == 0 ? "" : "heard1:" + std::to_string(group + 1);
        CHECK(net.replicas[2 * group + 1].poll() == heard);
    }
}

TEST_CASE("no group may become idle if batches are turned off") {
    router_options options;
    options.batches_heartbeats = false;
    CHECK_FALSE(pair(options).one.transport.allows_idle());
    CHECK(pair().one.transport.allows_idle());
}

TEST_CASE("bytes are a sign of life for every group only while the host's batch is overdue") {
    pair net;
    replica& bystander = net.open(2, 8);
    replica& unrelated = net.open(2, 9);
    net.open(1, 8);
    net.open(1, 9);
    net.settle_and_poll();
    unrelated.follow(3, 5, 40);
    for (int i = 0; i < 5; ++i) {
        net.beat();
        net.report(2, &link_sink::on_bytes, 1, 1U << 20);
    }
    CHECK(bystander.poll() == "");

    net.now = net.now + milliseconds(150);
    net.report(2, &link_sink::on_bytes, 1, 1);
    CHECK(bystander.was_woken());
    CHECK(bystander.poll() == "alive1");
    CHECK(net.two.poll() == "alive1");
    CHECK(unrelated.poll() == "");

    net.now = net.now + seconds(1);
    net.report(2, &link_sink::on_bytes, 1, 100);
    CHECK(bystander.poll() == "");  // A trickle of bytes is not enough.
}

TEST_CASE("a receiver that was paused does not mistake its own delay for a backlog") {
    pair net;
    net.now = net.now + seconds(1);
    net.send_batches();
    net.links[2].events.push_back({&link_sink::on_bytes, {1}, 1U << 20});
    net.settle();
    CHECK(net.two.poll() == "");
}

}  // namespace shared_heartbeats_test
