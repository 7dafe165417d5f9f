#include <raftkit/testing/sim/host_network.hpp>

#include <doctest/doctest.h>

#include "transport/shared/replica.hpp"

namespace shared_host_network_test {

using namespace host_support;

// Hosts 1 and 2, each with a replica of group 7.
struct two_hosts {
    two_hosts() {
        start(1);
        start(2);
        run(milliseconds(100));
        CHECK(poll(1) == "up2 about2:2");
        CHECK(poll(2) == "up1 about1:1");
    }
    void start(u64 id) {
        replicas.erase(id);
        routers.erase(id);
        router& host = routers.try_emplace(id, hosts.link()).first->second;
        REQUIRE(host.open({9, 0, {id}, 0}, {&box}));
        replicas.try_emplace(id, host, identity{1, 7, {id}, directory(id)}, ++processes,
                             members_of({1, 2}));
    }
    void run(duration span) {
        for (const instant end = time.now() + span; time.now() < end;) {
            time.run_until(time.now() + milliseconds(10));
            for (auto& [id, each] : routers) {
                each.receive(time.now());
                (void)each.advance(time.now());
            }
        }
    }
    std::string poll(u64 id) { return replicas.at(id).poll(); }

    testing::scheduler time{1};
    testing::network wires{time, 1};
    testing::host_network hosts{wires, time};
    mailbox box;
    std::map<u64, router> routers;
    std::map<u64, replica> replicas;
    u64 processes = 0;
};

TEST_CASE("a simulated host's exit causes a crash notice, but a power cut is silent") {
    two_hosts net;
    net.hosts.crash({1});
    SUBCASE("exit") {
        net.wires.process_ended({1});
        net.run(milliseconds(20));
        CHECK(net.poll(2) == "down1 exited1:1");
    }
    SUBCASE("power cut") {
        net.run(seconds(9));
        CHECK(net.poll(2) == "");
        net.run(seconds(2));
        CHECK(net.poll(2) == "down1");
    }
    net.start(1);
    net.run(milliseconds(100));
    CHECK(net.poll(2) == "up1 about1:3");
}

TEST_CASE("a simulated connection reopens only when the network allows") {
    two_hosts net;
    net.wires.cut({1}, {2});
    net.hosts.disconnect({1}, {2});
    net.run(seconds(1));
    CHECK(net.poll(1) == "down2");
    net.wires.heal();
    net.run(milliseconds(100));
    CHECK(net.poll(1) == "up2 about2:2");
}

TEST_CASE("a simulated cut loses messages, but only delays announcements") {
    two_hosts net;
    net.wires.cut({1}, {2});
    net.replicas.at(1).send(2, 3);
    net.replicas.at(1).transport.announce_program(net.replicas.at(1).program);
    net.run(seconds(1));
    net.wires.heal();
    net.run(seconds(1));
    CHECK(net.poll(2) == "about1:1");
}

TEST_CASE("simulated faults can drop or delay only the heartbeat batches") {
    for (const bool drops : {true, false}) {
        two_hosts net;
        net.replicas.at(1).lead(5, 40);
        net.replicas.at(2).follow(1, 5, 40);
        drops ? net.hosts.drop_batches({1}, {2}, true)
              : net.hosts.delay_batches({1}, {2}, milliseconds(700));
        net.replicas.at(1).send(2, 3);
        net.run(milliseconds(500));
        CHECK(net.poll(2) == "term1:3");
        net.run(milliseconds(500));
        CHECK(net.poll(2) == (drops ? "" : "heard1:5"));
    }
}

TEST_CASE("a large entry on a thin simulated link causes congestion and steady signs of life") {
    two_hosts net;
    net.wires.limit({1}, {2}, {.bytes_per_second = 1U << 20});
    net.replicas.at(1).send_entry(2, 3U << 20);
    CHECK(net.poll(1) == "congested2");
    for (int i = 0; i < 14; ++i) {
        net.run(milliseconds(200));
        CHECK(net.poll(2).starts_with("alive1"));
    }
    net.run(milliseconds(500));
    CHECK(net.poll(2).ends_with("append1:1"));
    CHECK(net.poll(1) == "resumed2");
}

}  // namespace shared_host_network_test
