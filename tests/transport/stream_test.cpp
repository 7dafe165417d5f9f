// Tests of the TCP transport over a stream that shows every unusual behaviour that
// transport/stream.hpp allows.
#include <raftkit/transport/stream.hpp>

#include <doctest/doctest.h>

#include <raftkit/base/detail/time_share.hpp>
#include <support/irregular_stream.hpp>

#include "transport/stream_support.hpp"

using namespace stream_support;

namespace {

using irregular_transport = tcp_streams::basic_tcp_transport<irregular_stream>;

struct irregular_pair : basic_network<irregular_transport> {
    explicit irregular_pair(const irregular_setup& how)
        : a(add(who(1), {}, how)), b(add(who(2), {}, how)) {
        connect(a, 2, b);
    }
    tcp_node& a;
    tcp_node& b;
};

}  // namespace

TEST_CASE("the transport conforms over a custom stream") {
    check_conforms<irregular_transport>(
        [](u64 id) { return irregular_setup{.seed = id, .record_max = 16384}; });
}

TEST_CASE("frames of any size arrive through records of any size without waiting for later ones") {
    for (u64 seed = 1; seed <= 24; ++seed) {
        CAPTURE(seed);
        prng dice(seed);
        irregular_pair net(
            {.seed = seed, .steps = 1 + seed % 4, .record_max = u64{1} << seed % 15});
        REQUIRE(net.until([&] { return net.a.states == "2+" && net.b.states == "1+"; }));
        for (int round = 0; round < 6; ++round) {
            std::vector<u64> sizes(1 + dice.below(4));
            for (u64& each : sizes) each = 1 + dice.below(u64{1} << dice.below(15));
            if (round == 0) sizes[0] = block_bytes - 200 + dice.below(300);
            check_arrives(net, round % 2 == 0 ? net.a : net.b, round % 2 == 0 ? 2 : 1,
                          round % 2 == 0 ? net.b : net.a, sizes);
        }
        CHECK(net.a.states == "2+");
    }
}

TEST_CASE("reading continues after a frame boundary while the stream has buffered data") {
    irregular_pair net({.record_max = 16384, .trickles = true});
    REQUIRE(net.until([&] { return net.a.states == "2+" && net.b.states == "1+"; }));
    check_arrives(net, net.a, 2, net.b, std::vector<u64>(20, 10));
}

TEST_CASE("a stream that ends at any byte drops the connection but corrupts no frame") {
    irregular_pair net({.disconnects_within = 1500});
    const std::string text = text_of_size(200, 1);
    REQUIRE(net.until([&] {
        send_entry(net.a, 2, text);
        return net.a.transport.counters().dials > 20 && net.b.mail.size() > 20;
    }));
    for (const seen_mail& each : net.b.mail) CHECK(each.text == "append " + text);
    CHECK(net.b.transport.counters().garbage == 0);
}

TEST_CASE("unfinished handshakes are limited to 64 connections and time out") {
    basic_network<irregular_transport> net;
    tcp_options quick;
    quick.greeting_max = milliseconds(300);
    auto& node = net.add(who(1), quick, irregular_setup{});
    std::vector<raw_peer> callers;
    for (int each = 0; each < 70; ++each) callers.emplace_back(node);
    const auto open = [&] {
        return std::count_if(callers.begin(), callers.end(),
                             [](raw_peer& each) { return each.listen(); });
    };
    REQUIRE(net.until([&] { return node.transport.counters().accepted == 70; }));
    CHECK(open() <= 64);
    CHECK(net.until([&] { return open() == 0; }));
}

TEST_CASE("unauthenticated handshakes use a bounded share of time, and all of them make progress") {
    basic_network<irregular_transport> net;
    tcp_options patient;
    patient.greeting_max = minutes(1);
    constexpr duration step = milliseconds(2);
    auto& node = net.add(who(1), patient, irregular_setup{.step_cpu_time = step});
    constexpr int count = 20;
    const instant begun = monotonic_now();
    std::vector<raw_peer> callers;
    for (int each = 0; each < count; ++each)
        callers.emplace_back(node).put(as_bytes(std::string_view("?")));
    CHECK(net.until([&] {
        return std::all_of(callers.begin(), callers.end(),
                           [](raw_peer& each) { return each.listen() && !each.received.empty(); });
    }));
    // The transport spends at most a tenth of its time on handshakes, by pausing after each step.
    // The expected duration has a margin of 5 ms, and omits the last step, whose pause has not
    // elapsed yet.
    CHECK(monotonic_now() - begun >= (step * (count - 1) - milliseconds(5)) * 10);
    CHECK(net.calls < 10 * count);  // waiting handshakes do not wake the event loop
}

TEST_CASE("the steps of a single unauthenticated handshake are limited to a share of time") {
    basic_network<irregular_transport> net;
    tcp_options patient;
    patient.greeting_max = minutes(1);
    constexpr duration step = milliseconds(5);
    constexpr std::size_t steps = 6;
    auto& node =
        net.add(who(1), patient, irregular_setup{.steps = 1'000'000, .step_cpu_time = step});
    const instant begun = monotonic_now();
    raw_peer caller(node);
    for (std::size_t sent = 1; sent <= steps; ++sent) {
        caller.put(as_bytes(std::string_view("?")));
        REQUIRE(net.until([&] { return caller.listen() && caller.received.size() == sent; }));
    }
    // The pause after the last step has not elapsed yet, and one more step is left as a margin.
    CHECK(monotonic_now() - begun >= step * i64{steps - 2} * 10);
}

TEST_CASE("new connections wait in the listen queue while the handshake budget is used up") {
    basic_network<irregular_transport> net;
    tcp_options patient;
    patient.greeting_max = minutes(1);
    constexpr duration step = milliseconds(20);
    auto& node = net.add(who(1), patient, irregular_setup{.step_cpu_time = step});
    const instant begun = monotonic_now();
    raw_peer first(node);
    first.put(as_bytes(std::string_view("?")));
    REQUIRE(net.until([&] { return first.listen() && !first.received.empty(); }));
    raw_peer second(node);
    REQUIRE(net.until([&] { return node.transport.counters().accepted == 2; }));
    CHECK(monotonic_now() - begun >= step * 9);
}

TEST_CASE("unauthenticated peers that keep sending do not starve other handshakes") {
    basic_network<irregular_transport> net;
    tcp_options patient;
    patient.greeting_max = minutes(10);
    auto& node = net.add(who(1), patient,
                         irregular_setup{.steps = 1'000'000, .step_cpu_time = milliseconds(1)});
    std::vector<raw_peer> callers;
    const byte_span word = as_bytes(std::string_view("?"));
    for (int each = 0; each < 4; ++each) {
        raw_peer& last = callers.emplace_back(node);
        REQUIRE(net.until([&] {
            for (raw_peer& one : callers) one.put(word);
            return last.listen() && !last.received.empty();
        }));
    }
}

TEST_CASE("time_share allows a burst after an idle period and then its fixed fraction") {
    detail::time_share tenth(10, milliseconds(5));
    duration worked{};
    const instant begin = instant{} + minutes(1);
    for (instant now = begin; now < begin + seconds(1); now = now + milliseconds(1)) {
        if (!tenth.has_budget(now)) continue;
        tenth.spend(now, milliseconds(1));
        worked = worked + milliseconds(1);
        if (worked == milliseconds(5)) CHECK(now == begin + milliseconds(4));
    }
    CHECK(worked == milliseconds(105));
    // An expensive handshake step counts in full against the time budget.
    tenth.spend(begin + seconds(2), milliseconds(200));
    CHECK(tenth.available_at() == begin + seconds(4) - milliseconds(50));
}
