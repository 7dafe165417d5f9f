#include <raftkit/remote/detail/connection_set.hpp>

#include "remote/support/connected_sets.hpp"
#include "support/reserved_port.hpp"

#include <doctest/doctest.h>

#include <string>

#include <raftkit/remote/detail/handoff_queue.hpp>

using namespace raftkit;
using remote_support::connected_sets;

TEST_CASE("output that exceeds the socket's buffers arrives intact before an orderly close") {
    connected_sets sets;
    const auto [dialled, accepted] = sets.connect();
    std::string text(8U << 20, 'a');
    for (std::size_t at = 0; at < text.size(); at += 1001) text[at] = static_cast<char>(at);
    sets.server.find(accepted)->output() += text;
    sets.server.find(accepted)->close_after_sending();
    sets.client.find(dialled)->output() += "unread input must not reset the connection";
    sets.run_until([&] { return !sets.client_failures.empty(); });
    CHECK((sets.received == text));
}

TEST_CASE("a failed dial is reported as a closed connection that names the address") {
    connected_sets sets;
    const testing_support::reserved_port unused;
    const u64 id = sets.client.dial(unused.address(), {}).id();
    sets.run_until([&] { return sets.client.find(id) == nullptr; });
    CHECK(sets.client_failures.at(id).os == ECONNREFUSED);
    CHECK(detail::subject_of(sets.client_failures.at(id)) == unused.address());
}

TEST_CASE("only a loopback address may be served without TLS by default") {
    CHECK(detail::is_loopback_address("localhost:1"));
    CHECK(detail::is_loopback_address("[::1]:1"));
    CHECK_FALSE(detail::is_loopback_address("127.example:1"));
    connected_sets sets;
    for (const char* address : {":0", "0.0.0.0:0", "[::]:0"})
        CHECK(sets.server.listen(address, {}, false).why().code == errc::invalid_option);
}

TEST_CASE("a full set replaces a connection that has a deadline, and otherwise rejects") {
    connected_sets sets({.connections_max = 1, .greeting_timeout = minutes(5)});
    const u64 first = sets.connect().accepted;
    const u64 second = sets.connect().accepted;
    CHECK(sets.server_failures.contains(first));
    sets.server.find(second)->deadline = never;
    const u64 third = sets.client.dial(sets.address, {}).id();
    sets.run_until([&] { return sets.client_failures.contains(third); });
    CHECK_FALSE(sets.server_failures.contains(second));
}

TEST_CASE("a connection that exceeds a limit is closed, and its neighbour is not") {
    detail::connection_limits limits{.greeting_timeout = minutes(5)};
    errc expected = errc::timed_out;
    std::size_t input_bytes = 0, output_bytes = 0;
    SUBCASE("its deadline") {}
    SUBCASE("unconsumed input") {
        input_bytes = 2U << 20;
        expected = errc::too_large;
    }
    SUBCASE("the time to accept output") {
        output_bytes = 32U << 20;
        limits.send_timeout = milliseconds(1);
    }
    SUBCASE("the total size of the buffers") {
        output_bytes = 32U << 20;
        limits.buffered_bytes_max = 1U << 20;
        expected = errc::busy;
    }
    SUBCASE("unread output while memory is scarce") {
        output_bytes = 32U << 20;
        limits.buffered_bytes_max = 64U << 20;
        expected = errc::busy;
    }
    connected_sets sets(limits);
    const u64 neighbour = sets.connect().accepted;
    const auto ends = sets.connect();
    sets.client.find(ends.dialled)->pause_reading(true);
    sets.client.find(ends.dialled)->output().append(input_bytes, 'a');
    sets.server.find(ends.accepted)->output().append(output_bytes, 'a');
    if (input_bytes + output_bytes == 0) sets.server.find(ends.accepted)->deadline = {};
    sets.run_until([&] { return sets.server.find(ends.accepted) == nullptr; });
    CHECK(sets.server_failures.at(ends.accepted).code == expected);
    CHECK_FALSE(sets.server_failures.contains(neighbour));
}

TEST_CASE("the connection that holds most is closed when the buffers are full") {
    connected_sets sets({.buffered_bytes_max = 3000, .greeting_timeout = minutes(5)});
    const connected_sets::ends all[] = {sets.connect(), sets.connect(), sets.connect()};
    for (std::size_t at = 0; at < 3; ++at)
        sets.client.find(all[at].dialled)->output().append(at == 1 ? 1500 : 900, 'a');
    sets.run_until([&] { return !sets.client_failures.empty(); });
    CHECK((sets.server_failures.size() == 1 && sets.server_failures.contains(all[1].accepted)));
}

TEST_CASE("a paused connection reads nothing until it is resumed") {
    connected_sets sets;
    const connected_sets::ends paused = sets.connect(), other = sets.connect();
    sets.client.find(paused.dialled)->pause_reading(true);
    sets.server.find(paused.accepted)->output() += "second";
    sets.server.find(other.accepted)->output() += "first";
    sets.run_until([&] { return !sets.received.empty(); });
    CHECK(sets.received == "first");
    sets.client.find(paused.dialled)->pause_reading(false);
    sets.run_until([&] { return sets.received == "firstsecond"; });
}

TEST_CASE("a byte queue frees the bytes that it has consumed") {
    detail::byte_queue queue{std::string(1U << 20, 'a') + "end"};
    queue.consume(1);
    CHECK(queue.view().size() == (1U << 20) + 2);
    queue.consume((1U << 20) - 1);
    CHECK((queue.view() == "end" && queue.bytes.capacity() < 1000));
}

TEST_CASE(
    "a handoff queue does not sleep while it has items, and rejects items once it is closed") {
    detail::connection_set sockets;
    REQUIRE(sockets.open());
    detail::handoff_queue<int> queue;
    int items[2]{};
    REQUIRE((queue.push(items) && queue.push(items + 1)));
    const instant limit = monotonic_now() + testing_support::hang_timeout;
    queue.wait(sockets, limit);
    CHECK(monotonic_now() < limit);
    CHECK((queue.take(true) == std::vector{items + 0, items + 1}));
    CHECK((queue.take().empty() && !queue.push(items)));
}
