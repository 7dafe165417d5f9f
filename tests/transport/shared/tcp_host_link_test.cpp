#include <raftkit/transport/shared/tcp_host_link.hpp>

#include <doctest/doctest.h>

#include "transport/shared/tcp_hosts.hpp"
#include "transport/tcp_support.hpp"

namespace shared_tcp_host_link_test {

using namespace host_support;

using doctest::Contains;

struct tcp_host {
    tcp_host(poller& loop, u64 id, u64 cluster, const std::string& listen)
        : routes(tcp_host_link(tcp_transport(quick_options(listen)))) {
        router_observer observer;
        observer.context = this;
        observer.peer_rejected = [](void* self, const peer_refused& report) noexcept {
            static_cast<tcp_host*>(self)->rejections += to_string(report.why) + "\n";
            static_cast<tcp_host*>(self)->other_cluster |= report.cluster;
        };
        routes.observe(observer);
        REQUIRE(routes.attach(loop));
        REQUIRE(routes.open({cluster, 0, {id}, 0}, {}));
    }

    router routes;
    std::string rejections;
    u64 other_cluster = 0;
};

struct tcp_hosts {
    router& start(u64 id, u64 cluster = 9) {
        if (!addresses.contains(id)) addresses[id] = nodes.reserve_address();
        return hosts.try_emplace(id, nodes.loop, id, cluster, addresses[id]).first->second.routes;
    }
    void dial(u64 from, u64 to) { hosts.at(from).routes.add_peer({to}, addresses.at(to)); }
    template <class Condition>
    bool until(Condition condition) {
        const instant deadline = monotonic_now() + testing_support::hang_timeout;
        while (!condition()) {
            if (monotonic_now() > deadline) return false;
            for (auto& [id, each] : hosts) (void)each.routes.advance(monotonic_now());
            nodes.turn(milliseconds(1));
            for (auto& [id, each] : hosts) {
                if (id != stalled) each.routes.receive(monotonic_now());
            }
        }
        return true;
    }
    bool receives(replica& group, const std::string& input) {
        return until([&] { return group.poll().find(input) != std::string::npos; });
    }

    tcp_support::basic_network<tcp_transport> nodes;
    std::map<u64, std::string> addresses;
    std::map<u64, tcp_host> hosts;
    u64 stalled = 0;
};

replica replica_on(router& host, u64 id, u64 process) {
    return {host, {1, 7, {id}, directory(id)}, process, members_of({1, 2})};
}

TEST_CASE("a hosted group conforms over TCP while other groups send and close") {
    check_hosted_group_conforms(
        [](u64 /*id*/, const tcp_options& options) { return tcp_transport(options); });
}

TEST_CASE("a host and a single node reject each other, and both report why") {
    for (const bool host_dials : {true, false}) {
        CAPTURE(host_dials);
        tcp_hosts net;
        router& host = net.start(1);
        auto& node = net.nodes.add(tcp_support::who(2, 9));
        host_dials ? host.add_peer({2}, node.address())
                   : node.transport.pin_address({1}, host.listening_at());
        REQUIRE(
            net.until([&] { return !node.told.empty() && !net.hosts.at(1).rejections.empty(); }));
        CHECK(node.told.c_str() == Contains("one side is a host of many groups"));
        CHECK(net.hosts.at(1).rejections.c_str() == Contains("one side is a host of many groups"));
        CHECK(node.states.empty());
        CHECK_FALSE(host.is_connected({2}));
    }
}

TEST_CASE("a host rejects a host of another name, and reports its cluster id") {
    tcp_hosts net;
    const router& one = net.start(1, 9);
    net.start(2, 10);
    net.dial(2, 1);
    REQUIRE(net.until([&] { return !net.hosts.at(2).rejections.empty(); }));
    CHECK(net.hosts.at(1).rejections.c_str() == Contains("different cluster name"));
    CHECK(net.hosts.at(1).other_cluster == 10);
    CHECK_FALSE(one.is_connected({2}));
}

TEST_CASE("a wiped replica may return only if its host answers at the member's address") {
    tcp_hosts net;
    replica one = replica_on(net.start(1), 1, 1);
    one.transport.know({2}, directory(20));
    replica wiped = replica_on(net.start(2), 2, 2);
    net.dial(2, 1);
    REQUIRE(net.receives(one, "rejects2"));
    CHECK(one.last_rejection.answered_as == 0);

    net.dial(1, 2);
    CHECK(net.until([&] {
        wiped.send(1, 3);
        (void)one.poll();
        return one.last_rejection.answered_as == directory(2);
    }));
}

TEST_CASE("snapshot chunks reach a host that another group lists at a wrong address") {
    tcp_hosts net;
    router& host = net.start(1);
    replica receiver = replica_on(net.start(2), 2, 2);
    configuration right = members_of({1, 2}), wrong = right;
    right.members[1].address = net.addresses.at(2);
    wrong.members[1].address = net.nodes.reserve_address();
    replica mistyped(host, {1, 8, {1}, directory(1)}, 3, right);
    REQUIRE(net.until([&] { return host.is_connected({2}); }));
    mistyped.transport.members(wrong);

    replica sender(host, {1, 7, {1}, directory(1)}, 1, right);
    const buffer bytes = buffer::copy_of(as_bytes("chunk"));
    snapshot_piece chunk;
    chunk.bytes = bytes_view::of(bytes);
    CHECK(net.until([&] {
        sender.transport.send(bulk_envelope{{2}, 0, chunk});
        return receiver.poll().find("chunk1") != std::string::npos;
    }));
}

TEST_CASE("a host accepts more peers than a single node") {
    tcp_hosts net;
    const router& hub = net.start(1);
    for (u64 id = 2; id <= 81; ++id) {
        net.start(id);
        net.dial(id, 1);
    }
    CHECK(net.until([&] { return hub.counters().connected_peers == 80; }));
}

TEST_CASE("hosts exchange metadata") {
    tcp_hosts net;
    router& one = net.start(1);
    const router& two = net.start(2);
    REQUIRE(one.announce_metadata("before"));
    net.dial(1, 2);
    CHECK(net.until([&] { return two.metadata_of({1}) == "before"; }));
    REQUIRE(one.announce_metadata("after"));
    CHECK(net.until([&] { return two.metadata_of({1}) == "after"; }));
}

TEST_CASE("the exit of a host reaches its groups' peers, which reconnect after its restart") {
    tcp_hosts net;
    replica one = replica_on(net.start(1), 1, 11);
    {
        const replica two = replica_on(net.start(2), 2, 12);
        net.dial(1, 2);
        REQUIRE(net.receives(one, "about2:12"));
        net.hosts.erase(2);
    }
    CHECK(net.receives(one, "exited2:12"));
    CHECK_FALSE(one.transport.reaches({2}));
    replica two = replica_on(net.start(2), 2, 13);
    CHECK(net.receives(one, "about2:13"));
    CHECK(net.receives(two, "about1:11"));
}

TEST_CASE("a host that stops reading congests its peer's groups until it reads again") {
    tcp_hosts net;
    replica one = replica_on(net.start(1), 1, 11);
    replica two = replica_on(net.start(2), 2, 12);
    net.dial(1, 2);
    REQUIRE(net.receives(one, "about2"));
    net.stalled = 2;
    REQUIRE(net.until([&] {
        one.send_entry(2, 200'000);
        return one.poll() == "congested2";
    }));
    net.stalled = 0;
    CHECK(net.until([&] {
        (void)two.poll();
        return one.was_woken() && one.poll() == "resumed2";
    }));
}

TEST_CASE("the bytes of an unfinished frame are a sign of life once a batch is overdue") {
    tcp_hosts net;
    replica one = replica_on(net.start(1), 1, 11);
    router& receiver = net.start(2);
    replica two = replica_on(receiver, 2, 12);
    net.dial(1, 2);
    REQUIRE(net.receives(two, "about1"));
    REQUIRE(net.receives(one, "about2"));
    one.send_entry(2, 16U << 20);
    // The receiver's clock runs fast, so that the link seems slow.
    instant now = monotonic_now();
    net.stalled = 2;
    CHECK(net.until([&] {
        now = now + seconds(1);
        receiver.receive(now);
        return two.poll().find("append") != std::string::npos;
    }));
    CHECK(two.arriving_bytes > 8U << 20);
}

}  // namespace shared_tcp_host_link_test
