#include <raftkit/transport/tcp/greet.hpp>

#include <string>

#include <doctest/doctest.h>

#include "transport/tcp_support.hpp"

using namespace tcp_support;

namespace {

bool has(const std::string& text, const std::string& part) {
    return text.find(part) != std::string::npos;
}
std::string reason_text(const peer_refused& seen) { return to_string(seen.why); }

}  // namespace

TEST_CASE("each rejection reason has its own message on both sides, with node id and address") {
    std::vector<std::string> all;
    const auto check = [&all](identity caller, identity called, u64 called_for, const char* here,
                              const char* there) {
        network net;
        tcp_node& a = net.add(called);
        tcp_node& b = net.add(caller);
        net.connect(b, called_for, a);
        if (caller.incarnation == 0xbad0000) a.transport.know(caller.self, 0x2'0000);
        REQUIRE(net.until([&] { return !a.refusals.empty() && !b.refusals.empty(); }));
        const std::string mine = reason_text(a.refusals[0]), its = reason_text(b.refusals[0]);
        CAPTURE(mine);
        CAPTURE(its);
        CHECK(has(mine, "node " + std::to_string(caller.self.value) + " at 127.0.0.1 "));
        CHECK(has(its, "node " + std::to_string(called_for) + " at " + a.address()));
        CHECK(has(mine, here));
        CHECK(has(its, there));
        for (const std::string& each : {mine, its}) {
            CHECK(has(each, ". "));  // a second sentence gives the remedy
            all.push_back(each);
        }
    };
    constexpr u64 name = u64{7} << 32;
    check({name | 2, 1, {2}, 1}, {1, 1, {1}, 1}, 1, "a different cluster name",
          "differ in cluster name");
    check({2, 1, {2}, 1}, {1, 1, {1}, 1}, 1, "bootstrapped with different members",
          "initial members");
    check({1, 2, {2}, 1}, {1, 1, {1}, 1}, 1, "a different group", "a different group");
    check({1, 1, {2}, 1}, {1, 1, {1}, 1}, 3, "expected a different node",
          "a different node answered");
    check({1, 1, {2}, 0xbad0000}, {1, 1, {1}, 1}, 1, "a different data directory than before",
          "has lost its data");
    // The message must not send the operator to repair a node that recovers by itself.
    for (const std::string& each : {all.end()[-2], all.end()[-1]})
        CHECK(has(each, "logs \"asks to be taken back\""));
}

TEST_CASE("a duplicate node id is reported at once, and the configured node stays connected") {
    network net;
    tcp_node& a = net.add(who(1));
    tcp_node& original = net.add(who(2));
    net.connect(a, 2, original);
    net.connect(original, 1, a);
    REQUIRE(net.until([&] { return a.states == "2+" && original.states == "1+"; }));
    tcp_node& copy = net.add(who(2));
    net.connect(copy, 1, a);
    const auto runs_twice = [](const tcp_node& node, const char* part) {
        for (const peer_refused& each : node.refusals) {
            if (each.reason == refusal_reason::own_id && has(reason_text(each), part)) return true;
        }
        return false;
    };
    REQUIRE(net.until([&] {
        return runs_twice(a, "node 2 at 127.0.0.1") && (runs_twice(copy, "rejected this node") ||
                                                        runs_twice(original, "rejected this node"));
    }));
    // From now on, neither of the two processes with id 2 displaces the other. The rejected process
    // only retries its connection.
    const std::string before = copy.states + original.states;
    for (int turn = 0; turn < 60; ++turn) net.turn();
    CHECK(copy.states + original.states == before);
    CHECK(a.states == "2+");
    a.transport.send(envelope{{2}, 0, timeout_now{{5}}});
    original.transport.send(envelope{{1}, 0, timeout_now{{6}}});
    REQUIRE(net.until([&] { return original.has("term 5") && a.has("term 6"); }));
}

TEST_CASE("a restarted node replaces its previous connection immediately") {
    network net;
    tcp_node& a = net.add(who(1));
    for (int life = 0; life < 6; ++life) {
        tcp_node& again = net.add(who(2));
        net.connect(again, 1, a);
        REQUIRE(net.until([&] { return again.states == "1+"; }));
        net.nodes.pop_back();
    }
    CHECK(a.refusals.empty());
}

TEST_CASE("a peer that disconnects after each hello is redialled with increasing back-off") {
    network net;
    tcp_options options;
    options.reconnect_min = milliseconds(10);
    options.reconnect_max = minutes(1);  // A connection that lasts this long resets the delay.
    tcp_node& a = net.add(who(1), options);
    auto listener = listen_tcp(*parse_address("127.0.0.1:0"));
    REQUIRE(listener);
    const instant begun = monotonic_now();
    a.transport.pin_address({2}, text_of(*local_address(*listener)));
    for (int dial = 1; dial <= 7; ++dial) {
        raw_peer peer;
        REQUIRE(net.until([&] {
            auto taken = accept_tcp(*listener);
            REQUIRE(taken);
            peer = raw_peer(std::move(*taken));
            return peer.socket().is_open();
        }));
        peer.say_hello(2, 1);
        REQUIRE(net.until([&] { return a.states.ends_with("2+"); }));
        peer.socket().close();
        REQUIRE(net.until([&] { return a.states.ends_with("2-"); }));
    }
    CHECK(monotonic_now() - begun >= milliseconds(10 + 20 + 40 + 80 + 160 + 320));
}

TEST_CASE("an unreachable peer is reported once, with its address and the cause") {
    network net;
    tcp_options options;
    options.greeting_max = testing_support::expiring_timeout;
    tcp_node& a = net.add(who(1), options);
    const std::string address = net.reserve_address();
    auto listener = listen_tcp(*parse_address(address));
    REQUIRE(listener);
    std::string expected;
    SUBCASE("no process listens on the port") {
        listener->close();
        expected = "can't connect to " + address + ": ";
    }
    SUBCASE("another service listens on the port") {
        expected = "no answer from node 2 at " + address;
    }
    a.transport.pin_address({2}, address);
    REQUIRE(net.until([&] { return !a.unreached.empty(); }));
    const u64 dials = a.transport.counters().dials;
    REQUIRE(net.until([&] { return a.transport.counters().dials >= dials + 2; }));
    REQUIRE(a.unreached.size() == 1);
    CAPTURE(a.unreached[0]);
    CHECK(has(a.unreached[0], expected));
    CHECK(a.states.empty());
}

TEST_CASE("an empty address of a peer in the options is reported") {
    network net;
    tcp_options options;
    options.addresses.emplace_back(node_id{2}, "");
    const tcp_node& a = net.add(who(1), options);
    REQUIRE(net.until([&] { return !a.unreached.empty(); }));
    CHECK_MESSAGE(has(a.unreached[0], "is not a valid address"), a.unreached[0]);
}
