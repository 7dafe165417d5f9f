// Requests with a key among whole nodes: given to any member, passed on, asked again.

#include <doctest/doctest.h>

#include <deque>

#include <raftkit/base/error_text.hpp>
#include <raftkit/exactly_once.hpp>

#include <node/support/cluster.hpp>

using namespace node_tests;

namespace {

// Adds 1 to register 1.
template <class Request>
struct increment : asked<Request> {
    explicit increment(u32 padding = 0)
        : bytes(testing::register_command(testing::register_op::add, 1, 1, padding)) {
        this->command = byte_span(bytes);
    }
    std::vector<std::byte> bytes;
};
using own_key = increment<proposal>;
using clients_key = increment<any_member::write>;

i64 wall_ns = 0;

struct keyed : basic_cluster<memory_host<gated_policies, exactly_once<testing::register_map>>> {
    explicit keyed(u64 first_release = 0, void (*adjust)(node_options&) = nullptr)
        : basic_cluster(3, adjust) {
        if (first_release != 0) at(first_release).heard.speaks_1 = true;
        prepare = [](node_type& each) {
            each.use_clocks({.unix_ns = []() noexcept { return wall_ns += 1000; }});
        };
        start_all();
        lead = elect();
        other = follower();
        run(milliseconds(300));
    }
    // With one increment.
    void agree() {
        own_key first;
        REQUIRE(ask(other, first).code == errc::ok);
        run(milliseconds(300));
        REQUIRE(status(other).keyed);
    }
    template <class Request>
    error end_of(Request& wish) {
        REQUIRE(run_until([&] { return wish.done(); }));
        CHECK(wish.ends == 1);
        return wish.how;
    }
    template <class Request>
    error ask(u64 id, Request& wish) {
        node(id).propose_once(wish);
        return end_of(wish);
    }
    any_member::request_key key(u64 number) {
        return {"client", number, 0, node(other).machine().latest_until()};
    }
    u64 count(u64 id) { return values(id).empty() ? 0 : values(id).at(1); }
    u64 passed_by(u64 id) {
        u64 sent = 0;
        for (const core::note_envelope& each : at(id).heard.notes)
            sent += std::holds_alternative<core::pass_ask>(each.body);
        return sent;
    }

    u64 lead = 0, other = 0;
};

}  // namespace

TEST_CASE("a follower passes a request on, and ends it when it has applied it itself") {
    keyed c;
    CHECK(c.status(c.lead).level == 1);
    c.agree();
    c.at(c.other).disk.late = true;
    own_key wish;
    c.node(c.other).propose_once(wish);
    c.run(milliseconds(500));
    CHECK(c.count(c.lead) == 2);
    CHECK(!wish.done());
    c.at(c.other).disk.late = false;
    c.node(c.other).storage().release();
    CHECK(c.end_of(wish).code == errc::ok);
    CHECK(c.count(c.other) == 2);
    CHECK(load_le<u64>(as_bytes(wish.reply).data()) == c.status(c.lead).last.value);
    // Without a wait for any timer.
    own_key quick;
    const instant from = c.now;
    CHECK(c.ask(c.other, quick).code == errc::ok);
    CHECK(c.now - from < milliseconds(10));
}

TEST_CASE("NuRaft #184: an answer that is lost is asked for again; a plain proposal stays here") {
    keyed c;
    c.agree();
    c.at(c.lead).heard.keeps_notes = true;
    own_key wish;
    c.node(c.other).propose_once(wish);
    c.run(seconds(1));
    CHECK(!wish.done());
    CHECK(c.passed_by(c.other) > 2);
    c.at(c.lead).heard.keeps_notes = false;
    CHECK(c.end_of(wish).code == errc::ok);
    CHECK(c.count(c.other) == 2);
    const u64 passed = c.passed_by(c.other);
    own_key plain, at_leader;
    c.node(c.other).propose(plain);
    CHECK(c.end_of(plain).code == errc::not_leader);
    CHECK(c.passed_by(c.other) == passed);
    c.node(c.lead).propose(at_leader);
    CHECK(c.end_of(at_leader).code == errc::ok);
    CHECK(c.count(c.lead) == 3);
}

TEST_CASE("requests outlast their leader, once each and in their order, whenever it is lost") {
    for (i64 after_ms = 0; after_ms < 6; ++after_ms) {
        CAPTURE(after_ms);
        keyed c;
        c.agree();
        std::deque<own_key> wishes(20);
        for (own_key& each : wishes) c.node(c.other).propose_once(each);
        c.run(milliseconds(after_ms));
        c.crash(c.lead);
        u64 before = 0;
        for (own_key& each : wishes) {
            REQUIRE(c.end_of(each).code == errc::ok);
            const u64 executed_at = load_le<u64>(as_bytes(each.reply).data());
            CHECK(std::exchange(before, executed_at) < executed_at);
        }
        CHECK(c.count(c.other) == 21);
    }
}

TEST_CASE("a client's key has one reply at every member, also after snapshots and restarts") {
    // scenarios D70, G107
    keyed c;
    c.agree();
    clients_key first;
    first.key = c.key(1);
    REQUIRE(c.ask(c.lead, first).code == errc::ok);
    for (u64 id = 1; id <= 3; ++id) {
        c.run(milliseconds(200));
        asked<snapshot_ticket> saved;
        c.node(id).snapshot_now(saved);
        REQUIRE(c.end_of(saved).code == errc::ok);
        c.crash(id);
        REQUIRE(c.start(id));
        REQUIRE(c.run_until([&] { return c.leader() != 0 && c.status(id).leader; }));
        clients_key again;
        again.key = first.key;
        CHECK(c.ask(id, again).code == errc::ok);
        CHECK(again.reply == first.reply);
        CHECK(c.count(id) == 2);
    }
}

TEST_CASE("a state that replaces the cluster's leaves it its table") {
    keyed c, elsewhere;
    c.agree();
    elsewhere.agree();
    clients_key first, again;
    again.key = first.key = c.key(1);
    REQUIRE(c.ask(c.lead, first).code == errc::ok);
    asked<snapshot_ticket> saved;
    elsewhere.node(1).snapshot_now(saved);
    REQUIRE(elsewhere.end_of(saved).code == errc::ok);
    auto state = elsewhere.at(1).shelf.open(saved.id);
    asked<operation> replaced;
    c.node(c.lead).replace_state(*state, replaced);
    REQUIRE(c.end_of(replaced).code == errc::ok);
    CHECK(c.ask(c.other, again).code == errc::ok);
    CHECK(again.reply == first.reply);
    CHECK(c.count(c.other) == 1);
}

TEST_CASE("what was passed on and is not answered in time is unknown, until it is settled") {
    for (const bool arrives : {true, false}) {
        keyed c;
        c.agree();
        bool& silent = c.at(arrives ? c.lead : c.other).heard.keeps_notes;
        silent = true;
        clients_key wish, settles, late;
        settles.key = late.key = wish.key = c.key(1);
        settles.key.settles = true;
        wish.deadline = c.now + milliseconds(100);
        CHECK(c.ask(c.other, wish).code == errc::outcome_unknown);
        silent = false;
        const errc end = arrives ? errc::ok : errc::stale_session;
        CHECK(c.ask(c.other, settles).code == end);
        CHECK(c.ask(c.lead, late).code == end);
        CHECK(c.count(c.lead) == (arrives ? 2 : 1));
    }
}

TEST_CASE("what is too large to pass on names the leader, and no more than 4 MiB are under way") {
    keyed c;
    c.agree();
    own_key large(64 << 10), at_leader(64 << 10);
    const error why = c.ask(c.other, large);
    CHECK(why.code == errc::not_leader);
    CHECK(why.detail == c.lead);
    CHECK(c.ask(c.lead, at_leader).code == errc::ok);
    c.at(c.other).heard.keeps_notes = true;
    c.at(c.other).heard.notes.clear();
    std::deque<own_key> wishes;
    for (int left = 100; left > 0; --left)
        c.node(c.other).propose_once(wishes.emplace_back(u32{60} << 10));
    c.run(milliseconds(100));
    CHECK(c.passed_by(c.other) == 68);
    c.at(c.other).heard.keeps_notes = false;
    for (own_key& each : wishes) CHECK(c.end_of(each).code == errc::ok);
    CHECK(c.count(c.other) == 102);
}

TEST_CASE("one hop: who does not lead any more passes nothing further") {
    keyed c;
    c.agree();
    const u64 third = 6 - c.lead - c.other;
    c.hub.cut({third}, {c.other}, true);
    asked<leadership_transfer> moves;
    moves.to = {third};
    c.node(c.lead).transfer(moves);
    REQUIRE(c.end_of(moves).code == errc::ok);
    own_key wish;
    c.node(c.other).propose_once(wish);
    c.run(milliseconds(100));
    CHECK(c.passed_by(c.lead) == 0);
    CHECK(c.count(third) == 1);
    c.hub.cut({third}, {c.other}, false);
    CHECK(c.end_of(wish).code == errc::ok);
}

TEST_CASE("openbao #3899: beside the first release nothing depends on keys, or waits for them") {
    keyed c(3);
    const u64 lead = c.lead;
    own_key own;
    clients_key clients;
    clients.key = c.key(1);
    CHECK(c.ask(lead, own).code == errc::ok);
    const error why = c.ask(lead, clients);
    CHECK(why.code == errc::busy);
    CHECK(to_string(why).find("not enabled") != std::string::npos);
    // Who has met it may go back to it: the way stays open until somebody closes it.
    c.crash(3);
    c.at(3).heard.speaks_1 = false;
    REQUIRE(c.start(3));
    c.elect();
    c.run(seconds(1));
    own_key later;
    CHECK(c.ask(c.leader(), later).code == errc::ok);
    CHECK(c.status(c.leader()).level == 1);
    asked<operation> raised;
    c.node(c.leader()).raise_level(raised);
    REQUIRE(c.end_of(raised).code == errc::ok);
    CHECK(c.status(c.leader()).keyed);
    c.run(milliseconds(300));
    clients_key now;
    now.key = c.key(1);
    CHECK(c.ask(c.follower(), now).code == errc::ok);
}

TEST_CASE("a key that is none is refused, and a node that closes ends what it has passed on") {
    keyed c;
    c.agree();
    const std::string too_long(65, 'k');
    for (const any_member::request_key& none :
         {any_member::request_key{}, {too_long}, {"client", 0}}) {
        clients_key wish;
        wish.key = none;
        CHECK(c.ask(c.other, wish).code == errc::invalid_option);
    }
    c.at(c.lead).heard.keeps_notes = true;
    own_key wish;
    c.node(c.other).propose_once(wish);
    c.run(milliseconds(10));
    c.node(c.other).close(c.now + seconds(1));
    CHECK(c.end_of(wish).code == errc::outcome_unknown);
}

TEST_CASE("without a clock log time would stand still: such a node does not open") {
    keyed c;
    c.crash(1);
    c.prepare = {};
    const error why = c.start(1).why();
    CHECK(why.code == errc::invalid_option);
    CHECK(to_string(why).find("clock") != std::string::npos);
}

TEST_CASE("requests that fill operations_max are still tried") {
    keyed c(0, [](node_options& each) { each.operations_max = 4; });
    c.agree();
    std::deque<own_key> wishes(4);
    for (own_key& each : wishes) c.node(c.other).propose_once(each);
    c.crash(c.lead);
    const u64 third = 6 - c.lead - c.other;
    std::deque<own_key> others(4);
    for (own_key& each : others) c.node(third).propose_once(each);
    for (own_key& each : wishes) CHECK(c.end_of(each).code == errc::ok);
    for (own_key& each : others) CHECK(c.end_of(each).code == errc::ok);
}

TEST_CASE("a member that is two windows behind catches up before it says until when") {
    keyed c;
    c.agree();
    c.at(c.other).disk.late = true;
    for (int second = 0; second < 1300; ++second) {
        wall_ns += seconds(1).ns;
        own_key plain;
        c.node(c.lead).propose(plain);
        REQUIRE(c.end_of(plain).code == errc::ok);
    }
    c.run(milliseconds(200));
    own_key wish;
    c.node(c.other).propose_once(wish);
    c.run(milliseconds(200));
    c.at(c.other).disk.late = false;
    c.node(c.other).storage().release();
    CHECK(c.end_of(wish).code == errc::ok);
    CHECK(c.count(c.other) == 1302);
}
