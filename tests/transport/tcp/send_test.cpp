#include <raftkit/transport/detail/tcp/send.hpp>

#include <string>

#include <doctest/doctest.h>

#include "transport/tcp_support.hpp"

using namespace tcp_support;

TEST_CASE("nodes send and receive entries larger than their own command_bytes_max") {
    network net;
    tcp_options small;
    small.message_bytes_max = 4096;
    small.command_bytes_max = 4096;
    small.buffer_bytes_max = 1u << 20;
    tcp_node& a = net.add(who(1), small);
    tcp_node& b = net.add(who(2), small);
    net.connect(a, 2, b);
    REQUIRE(net.until([&] { return a.states == "2+"; }));
    block_pool pool;
    run_builder builder(pool);
    std::string text((63u << 20) + 1, '?');
    for (std::size_t at = 0; at < text.size(); ++at) text[at] = static_cast<char>('a' + at % 23);
    const run_view one = builder.append({{1}, {1}}, entry_kind::command, as_bytes(text), 0);
    a.transport.send(envelope{{2}, 0, timeout_now{{5}}});
    a.transport.send(envelope{{2}, 0, append_request{{1}, {}, {}, {}, 0, one}});
    REQUIRE(net.until([&] { return b.mail.size() == 2; }));
    CHECK(b.mail[1].text == "append " + text);
    CHECK(a.states == "2+");
}

TEST_CASE("the bytes of an unfinished message are reported, except on the bulk lane") {
    network net;
    tcp_node& node = net.add(who(1));
    block_pool pool;
    run_builder builder(pool);
    const std::string text(4000, 'x');
    const run_view one = builder.append({{1}, {1}}, entry_kind::command, as_bytes(text), 0);
    encoded_frame append;
    REQUIRE(encode(envelope{{1}, 0, append_request{{1}, {}, {}, {}, 0, one}}, append));

    raw_peer bulk(node);
    bulk.say_hello(3, 1, wire_lane::bulk);
    REQUIRE(net.until([&] { return bulk.listen() && !bulk.received.empty(); }));
    bulk.put(append.head_span().first(8));
    raw_peer control(node);
    control.say_hello(2, 1);
    REQUIRE(net.until([&] { return node.states == "2+"; }));
    control.put(append.head_span());
    control.put(append.tail.bytes().first(1000));
    REQUIRE(net.until([&] { return node.arriving_bytes[2] >= 1000; }));
    CHECK(node.mail.empty());
    control.put(append.tail.bytes().subspan(1000));
    REQUIRE(net.until([&] { return node.has("append " + text); }));
    CHECK(node.arriving_bytes[2] < append.size());
    CHECK(node.arriving_bytes[3] == 0);
}

TEST_CASE("frames that wait for a flush do not take buffer space from a later large frame") {
    network net;
    tcp_options small;
    small.message_bytes_max = small.command_bytes_max = 256u << 10;
    small.buffer_bytes_max = 2 * u64{small.body_bytes_max()};
    tcp_node& a = net.add(who(1), small);
    tcp_node& b = net.add(who(2), small);
    net.connect(a, 2, b);
    REQUIRE(net.until([&] { return a.states == "2+"; }));
    a.transport.flush();
    block_pool pool;
    run_builder builder(pool);
    for (const std::size_t bytes : {90'000U, 250'000U}) {
        const std::string text(bytes, 'x');
        const run_view one = builder.append({{1}, {1}}, entry_kind::command, as_bytes(text), 0);
        a.transport.send(envelope{{2}, 0, append_request{{1}, {}, {}, {}, 0, one}});
    }
    a.transport.flush();
    CHECK(net.until([&] { return b.mail.size() == 2; }));
}

// Earlier versions treat a frame above their own size limit as garbage and disconnect.
TEST_CASE("a peer that disconnects on large entries is reported and still gets other messages") {
    network net;
    tcp_node& a = net.add(who(1));
    block_pool pool;
    run_builder builder(pool);
    const std::string text(2'000'000, 'x');
    const run_view one = builder.append({{1}, {1}}, entry_kind::command, as_bytes(text), 0);
    const envelope large{{2}, 0, append_request{{1}, {}, {}, {}, 0, one}};
    a.transport.know({2}, who(2).incarnation);
    for (int life = 0; a.refusals.empty(); ++life) {
        REQUIRE(life < 10);
        raw_peer old(a);
        old.say_hello(2, 1);
        REQUIRE(net.until([&] { return !a.states.empty() && a.states.back() == '+'; }));
        REQUIRE(net.until([&] {
            const u64 dropped = a.transport.counters().frames_dropped;
            a.transport.send(large);
            return a.transport.counters().frames_dropped == dropped;
        }));
        old.socket().close();
        REQUIRE(net.until([&] { return a.states.back() == '-'; }));
    }
    CHECK(a.refusals[0].by_peer);
    const std::string said = to_string(a.refusals[0].why);
    CAPTURE(said);
    CHECK(said.starts_with("node 2 "));
    CHECK(said.find("command_bytes_max") != std::string::npos);
    raw_peer old(a);
    old.say_hello(2, 1);
    REQUIRE(net.until([&] { return a.states.back() == '+'; }));
    const u64 dropped = a.transport.counters().frames_dropped;
    a.transport.send(large);
    CHECK(a.transport.counters().frames_dropped == dropped + 1);
    a.transport.send(envelope{{2}, 0, timeout_now{{5}}});
    CHECK(a.transport.counters().frames_dropped == dropped + 1);
    CHECK(a.states.back() == '+');
}
