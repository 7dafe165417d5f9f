// Tests the forwarding of commands and replies that exceed 64 KiB, in virtual time.

#include <doctest/doctest.h>

#include <deque>

#include <raftkit/exactly_once.hpp>

#include <node/support/cluster.hpp>

using namespace node_tests;

namespace {

constexpr u32 mib = 1U << 20;

// A command starts with the decimal size of its reply.
struct sized_replies {
    std::string apply(std::string_view text) {
        sizes += std::to_string(text.size()) + " ";
        std::string reply(std::stoul(std::string(text.substr(0, 10))), text.back());
        return reply;
    }
    std::string snapshot() const { return sizes; }
    void restore(std::string&& copy) { sizes = std::move(copy); }
    std::string sizes;
};

struct sized_request : asked<proposal> {
    explicit sized_request(u32 size, u32 reply_size = 1) : text(std::to_string(reply_size)) {
        text.resize(size, 'x');
        command = as_bytes(text);
    }
    std::string text;
};

struct scripted_transport : recording_transport {
    using recording_transport::recording_transport;
    template <class Sink>
    void drain(Sink& sink) noexcept {
        if constexpr (requires { sink(core::peer_congested{}); }) {
            for (const core::peer_congested& each : std::exchange(congestion, {})) sink(each);
        }
        for (const peer_state each : std::exchange(states, {})) sink(each);
        recording_transport::drain(sink);
    }
    std::vector<core::peer_congested> congestion;
    std::vector<peer_state> states;
};
struct scripted_host : memory_host<test_policies, exactly_once<sized_replies>> {
    using transport_type = scripted_transport;
};

struct forwarding_cluster : basic_cluster<scripted_host> {
    forwarding_cluster() : basic_cluster(3) {
        prepare = [](node_type& each) {
            each.use_clocks({.unix_ns = []() noexcept { return i64{1}; }});
        };
        start_all();
        lead = elect();
        other = follower();
        REQUIRE(outcome(submit(10)) == errc::ok);
        run(milliseconds(300));
        at(other).heard.notes.clear();
    }
    // The nodes are destroyed before the requests that they may still refer to.
    ~forwarding_cluster() override {
        for (u64 id = 1; id <= 3; ++id) crash(id);
    }
    sized_request& submit(u32 size, u32 reply_size = 1) {
        node(other).propose_once(requests.emplace_back(size, reply_size));
        return requests.back();
    }
    errc outcome(sized_request& request, duration within = milliseconds(900)) {
        REQUIRE(run_until([&] { return request.done(); }, within));
        return request.how.code;
    }
    void announce(u64 id, bool accepts_large_notes) {
        core::about program = at(id).heard.program;
        program.accepts_large_notes = accepts_large_notes;
        node(id).transport().announce_program(program);
        run(milliseconds(5));
    }
    void lose_requests(bool lost) { at(other).heard.drops_extension_messages = lost; }
    std::size_t attempts() { return at(other).heard.notes.size(); }
    const std::string& executed() { return node(other).machine()->sizes; }

    u64 lead = 0, other = 0;
    std::deque<sized_request> requests;
};

}  // namespace

TEST_CASE("a follower forwards commands of every permitted size, once and in order") {
    forwarding_cluster c;
    for (const u32 size : {65'536U, 11U, 4 * mib, 12U, mib}) c.submit(size);
    for (sized_request& each : c.requests) CHECK(c.outcome(each) == errc::ok);
    CHECK(c.executed() == "10 65536 11 4194304 12 1048576 ");
    CHECK(c.outcome(c.submit(4 * mib + 1)) == errc::too_large);
    CHECK(c.attempts() == 5);
}

TEST_CASE("a leader of 0.3 is sent no large command") {
    forwarding_cluster c;
    c.announce(c.lead, false);
    sized_request& large = c.submit(65'536);
    CHECK(c.outcome(large) == errc::not_leader);
    CHECK(large.how.detail == c.lead);
    CHECK(c.attempts() == 0);
    CHECK(c.outcome(c.submit(65'000)) == errc::ok);
}

TEST_CASE("a forwarded reply may be as large as a command, unless the follower runs 0.3") {
    forwarding_cluster c;
    sized_request& largest = c.submit(10, 4 * mib);
    CHECK(c.outcome(largest) == errc::ok);
    CHECK(bool(largest.reply == std::string(4 * mib, 'x')));
    CHECK(c.outcome(c.submit(10, 4 * mib + 1)) == errc::reply_lost);
    c.announce(c.other, false);
    CHECK(c.outcome(c.submit(10, 65'536)) == errc::ok);
    CHECK(c.outcome(c.submit(10, 65'537)) == errc::reply_lost);
}

TEST_CASE("a follower that cannot apply its log holds only 64 MiB of large replies") {
    forwarding_cluster c;
    c.at(c.other).disk.late = true;
    for (int i = 0; i < 17; ++i) c.submit(10, 4 * mib);
    c.run(milliseconds(10));
    c.at(c.other).disk.late = false;
    c.node(c.other).storage().release();
    CHECK(c.outcome(c.requests[16]) == errc::ok);
    CHECK(c.outcome(c.requests[17]) == errc::reply_lost);
    CHECK(c.outcome(c.submit(10, 4 * mib)) == errc::ok);
}

TEST_CASE("large commands fill at most the window, and get time to cross a slow link") {
    forwarding_cluster c;
    c.lose_requests(true);
    c.submit(3 * mib);
    sized_request& last = c.submit(mib);
    c.run(seconds(6));
    CHECK(c.attempts() == 1);
    c.run(seconds(12));
    CHECK(c.attempts() == 2);
    c.lose_requests(false);
    CHECK(c.outcome(last, seconds(2)) == errc::ok);
    CHECK(c.executed() == "10 3145728 1048576 ");
}

TEST_CASE("a lost large command is retried early") {
    forwarding_cluster c;
    c.lose_requests(true);
    sized_request& large = c.submit(mib);
    c.run(milliseconds(10));
    c.lose_requests(false);
    SUBCASE("if a later request reaches the leader") { c.submit(11); }
    SUBCASE("if the leader changes") {
        asked<leadership_transfer> transfer;
        transfer.to = {6 - c.lead - c.other};
        c.node(c.lead).transfer(transfer);
        REQUIRE(c.run_until([&] { return transfer.done(); }));
    }
    SUBCASE("if the leader reconnects and has announced its version") {
        c.node(c.other).transport().states = {{{c.lead}, false}, {{c.lead}, true}};
        c.run(milliseconds(100));
        CHECK(c.attempts() == 1);
        c.announce(c.lead, true);
    }
    CHECK(c.outcome(large) == errc::ok);
}

TEST_CASE("a large command waits while the groups of a host congest the connection") {
    forwarding_cluster c;
    c.node(c.other).transport().congestion.push_back({{c.lead}, true});
    CHECK(c.outcome(c.submit(11)) == errc::ok);
    sized_request& large = c.submit(mib);
    c.run(milliseconds(503));
    CHECK(c.attempts() == 1);
    // The group must send in the poll in which it resumes, before other groups take its place.
    c.node(c.other).transport().congestion.push_back({{c.lead}, false});
    (void)c.node(c.other).poll(c.now);
    CHECK(c.attempts() == 2);
    CHECK(c.outcome(large) == errc::ok);
}
