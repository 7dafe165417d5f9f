#include <raftkit/transport/detail/tcp/connect.hpp>

#include <atomic>
#include <string>

#include <doctest/doctest.h>

#include "transport/tcp_support.hpp"

using namespace tcp_support;

namespace {

std::atomic<bool> slow_lookup_released{false}, slow_lookup_returned{false};
std::atomic<const char*> moving_host_address{"127.0.0.9"};

std::vector<std::string> fake_resolve(const std::string& name) {
    if (name == "slow") {
        (void)testing_support::eventually([] { return slow_lookup_released.load(); });
        slow_lookup_returned = true;
    }
    // Only one of these addresses has a listener.
    if (name == "db2") return {"127.0.0.2", "::1", "127.0.0.1"};
    if (name == "pod2") return {moving_host_address.load()};
    return {};
}

tcp_options options_with_resolver() {
    tcp_options made;
    made.resolve = fake_resolve;
    return made;
}
std::string port_of(const tcp_node& node) {
    return node.address().substr(node.address().rfind(':'));
}

}  // namespace

TEST_CASE("all addresses of a host name are tried in turn, for both lanes") {
    network net;
    tcp_node& a = net.add(who(1), options_with_resolver());
    tcp_node& b = net.add(who(2));
    a.transport.pin_address({2}, "db2" + port_of(b));
    REQUIRE(net.until([&] { return a.states == "2+"; }));
    const buffer chunk = buffer::copy_of(as_bytes(std::string(1000, 'c')));
    a.transport.send(
        bulk_envelope{{2}, 0, snapshot_piece{{1}, {}, 0, 0, bytes_view::of(chunk), errc::ok}});
    REQUIRE(net.until([&] { return b.bulk_bytes == 1000; }));
}

TEST_CASE("a host name is resolved at each attempt, so a node may change its address") {
    network net;
    tcp_node& a = net.add(who(1), options_with_resolver());
    tcp_node& b = net.add(who(2));
    moving_host_address = "127.0.0.9";
    a.transport.pin_address({2}, "pod2" + port_of(b));
    REQUIRE(net.until([&] { return !a.unreached.empty(); }));
    CHECK(a.unreached[0].starts_with("can't connect to pod2" + port_of(b) + " (127.0.0.9:"));
    moving_host_address = "127.0.0.1";
    REQUIRE(net.until([&] { return a.states == "2+"; }));
}

TEST_CASE("a slow lookup does not delay other peers, and an unknown host name is reported") {
    network net;
    tcp_node& a = net.add(who(1), options_with_resolver());
    tcp_node& b = net.add(who(2));
    a.transport.pin_address({3}, "slow:1");
    a.transport.pin_address({4}, "unknown:1");
    net.connect(a, 2, b);
    REQUIRE(net.until([&] { return a.states == "2+"; }));
    REQUIRE(net.until([&] { return !a.unreached.empty(); }));
    CHECK(a.unreached[0].find("\"unknown:1\"") != std::string::npos);
    CHECK_FALSE(slow_lookup_returned);
    slow_lookup_released = true;
    CHECK(net.until([] { return slow_lookup_returned.load(); }));
}

TEST_CASE("listening on a host name or on a bare port accepts both IPv4 and IPv6") {
    network net;
    tcp_options options;
    options.addresses = {{{1}, "this-machine:0"}};
    SUBCASE("a name") { options.listen = "this-machine:0"; }
    SUBCASE("a port") { options.listen = ":0"; }
    tcp_node& a = net.add(who(1), options);
    tcp_node& b = net.add(who(2));
    b.transport.pin_address({1}, "127.0.0.1" + port_of(a));
    REQUIRE(net.until([&] { return b.states == "1+"; }));
    if (!a.address().starts_with("[::]")) return;  // a system without IPv6
    tcp_node& c = net.add(who(3));
    c.transport.pin_address({1}, "[::1]" + port_of(a));
    REQUIRE(net.until([&] { return c.states == "1+"; }));
}
