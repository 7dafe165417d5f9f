// Tests idempotent requests on whole nodes: submission at any member, forwarding and retries.

#include <doctest/doctest.h>

#include <algorithm>
#include <deque>
#include <vector>

#include <raftkit/base/error_text.hpp>

#include <node/support/keyed_cluster.hpp>

using namespace node_tests;
using keyed::client_keyed_increment;
using keyed::keyed_cluster;
using keyed::node_keyed_increment;

TEST_CASE("a follower forwards a request, and completes it after applying it locally") {
    keyed_cluster c;
    CHECK(c.status(c.lead).level == 1);
    c.enable_idempotent_requests();
    c.at(c.other).disk.late = true;
    node_keyed_increment request;
    c.node(c.other).propose_once(request);
    c.run(milliseconds(500));
    CHECK(c.count(c.lead) == 2);
    CHECK(!request.done());
    c.at(c.other).disk.late = false;
    c.node(c.other).storage().release();
    CHECK(c.wait_for(request).code == errc::ok);
    CHECK(c.count(c.other) == 2);
    CHECK(load_le<u64>(as_bytes(request.reply).data()) == c.status(c.lead).last.value);
    // A forwarded request does not wait for any timer.
    node_keyed_increment quick;
    const instant from = c.now;
    CHECK(c.execute_once(c.other, quick).code == errc::ok);
    CHECK(c.now - from < milliseconds(10));
}

TEST_CASE(
    "NuRaft #184: a request whose reply is lost is retried, and a plain proposal is not "
    "forwarded") {
    keyed_cluster c;
    c.enable_idempotent_requests();
    c.at(c.lead).heard.drops_extension_messages = true;
    node_keyed_increment request;
    c.node(c.other).propose_once(request);
    c.run(seconds(1));
    CHECK(!request.done());
    CHECK(c.forwarded_by(c.other) > 2);
    c.at(c.lead).heard.drops_extension_messages = false;
    CHECK(c.wait_for(request).code == errc::ok);
    CHECK(c.count(c.other) == 2);
    const u64 forwarded = c.forwarded_by(c.other);
    node_keyed_increment plain, at_leader;
    c.node(c.other).propose(plain);
    CHECK(c.wait_for(plain).code == errc::not_leader);
    CHECK(c.forwarded_by(c.other) == forwarded);
    c.node(c.lead).propose(at_leader);
    CHECK(c.wait_for(at_leader).code == errc::ok);
    CHECK(c.count(c.lead) == 3);
}

TEST_CASE("requests execute once and in order, whenever the leader crashes") {
    for (i64 after_ms = 0; after_ms < 6; ++after_ms) {
        CAPTURE(after_ms);
        keyed_cluster c;
        c.enable_idempotent_requests();
        std::deque<node_keyed_increment> requests(20);
        for (node_keyed_increment& each : requests) c.node(c.other).propose_once(each);
        c.run(milliseconds(after_ms));
        c.crash(c.lead);
        u64 before = 0;
        for (node_keyed_increment& each : requests) {
            REQUIRE(c.wait_for(each).code == errc::ok);
            const u64 executed_at = load_le<u64>(as_bytes(each.reply).data());
            CHECK(std::exchange(before, executed_at) < executed_at);
        }
        CHECK(c.count(c.other) == 21);
    }
}

TEST_CASE("a request id yields the same reply at every member, even after snapshots and restarts") {
    // scenarios D70, G107
    keyed_cluster c;
    c.enable_idempotent_requests();
    client_keyed_increment first;
    first.key = c.key(1);
    REQUIRE(c.execute_once(c.lead, first).code == errc::ok);
    for (u64 id = 1; id <= 3; ++id) {
        c.run(milliseconds(200));
        asked<snapshot_ticket> saved;
        c.node(id).snapshot_now(saved);
        REQUIRE(c.wait_for(saved).code == errc::ok);
        c.crash(id);
        REQUIRE(c.start(id));
        REQUIRE(c.run_until([&] { return c.leader() != 0 && c.status(id).leader; }));
        client_keyed_increment again;
        again.key = first.key;
        CHECK(c.execute_once(id, again).code == errc::ok);
        CHECK(again.reply == first.reply);
        CHECK(c.count(id) == 2);
    }
}

TEST_CASE("replace_state() keeps the cluster's deduplication table") {
    keyed_cluster c, elsewhere;
    c.enable_idempotent_requests();
    elsewhere.enable_idempotent_requests();
    client_keyed_increment first, again;
    again.key = first.key = c.key(1);
    REQUIRE(c.execute_once(c.lead, first).code == errc::ok);
    asked<snapshot_ticket> saved;
    elsewhere.node(1).snapshot_now(saved);
    REQUIRE(elsewhere.wait_for(saved).code == errc::ok);
    auto state = elsewhere.at(1).shelf.open(saved.id);
    asked<operation> replaced;
    c.node(c.lead).replace_state(*state, replaced);
    REQUIRE(c.wait_for(replaced).code == errc::ok);
    CHECK(c.execute_once(c.other, again).code == errc::ok);
    CHECK(again.reply == first.reply);
    CHECK(c.count(c.other) == 1);
}

TEST_CASE("a forwarded request that times out has an unknown outcome until it is settled") {
    for (const bool arrives : {true, false}) {
        keyed_cluster c;
        c.enable_idempotent_requests();
        bool& silent = c.at(arrives ? c.lead : c.other).heard.drops_extension_messages;
        silent = true;
        client_keyed_increment request, settles, late;
        settles.key = late.key = request.key = c.key(1);
        settles.key.settles = true;
        request.deadline = c.now + milliseconds(100);
        CHECK(c.execute_once(c.other, request).code == errc::outcome_unknown);
        silent = false;
        const errc end = arrives ? errc::ok : errc::stale_session;
        CHECK(c.execute_once(c.other, settles).code == end);
        CHECK(c.execute_once(c.lead, late).code == end);
        CHECK(c.count(c.lead) == (arrives ? 2 : 1));
    }
}

TEST_CASE("at most 4 MiB of forwarded requests are in flight") {
    keyed_cluster c;
    c.enable_idempotent_requests();
    c.at(c.other).heard.drops_extension_messages = true;
    c.at(c.other).heard.notes.clear();
    std::deque<node_keyed_increment> requests;
    for (int left = 100; left > 0; --left)
        c.node(c.other).propose_once(requests.emplace_back(u32{60} << 10));
    c.run(milliseconds(100));
    CHECK(c.forwarded_by(c.other) == 68);
    c.at(c.other).heard.drops_extension_messages = false;
    for (node_keyed_increment& each : requests) CHECK(c.wait_for(each).code == errc::ok);
    CHECK(c.count(c.other) == 101);
}

TEST_CASE("an expired request stays in the window until it is answered or its attempt times out") {
    std::deque<client_keyed_increment> expiring;
    client_keyed_increment next(u32{60} << 10);
    keyed_cluster c;
    c.enable_idempotent_requests();
    const auto poll_only_follower = [&](duration pause) {
        c.now = c.now + pause;
        while (c.at(c.other).drive->poll(c.now) <= c.now) continue;
    };
    c.at(c.other).heard.notes.clear();
    for (u64 number = 1; number <= 68; ++number) {  // These requests fill the window.
        expiring.emplace_back(u32{60} << 10).key = c.key(number);
        expiring.back().deadline = c.now + milliseconds(50);
        c.node(c.other).propose_once(expiring.back());
    }
    poll_only_follower({});
    poll_only_follower(milliseconds(50));
    REQUIRE(expiring.back().how.code == errc::outcome_unknown);
    next.key = c.key(69);
    c.node(c.other).propose_once(next);
    poll_only_follower(milliseconds(50));
    CHECK(c.forwarded_by(c.other) == 68);

    SUBCASE("the leader answers") { c.run(milliseconds(20)); }
    SUBCASE("the attempts time out") { poll_only_follower(milliseconds(150)); }
    CHECK(c.forwarded_by(c.other) == 69);
    CHECK(c.wait_for(next).code == errc::ok);
    CHECK(std::ranges::all_of(expiring, [](const auto& each) { return each.ends == 1; }));
}

TEST_CASE("a former leader does not forward a forwarded request again") {
    keyed_cluster c;
    c.enable_idempotent_requests();
    const u64 third = 6 - c.lead - c.other;
    c.hub.cut({third}, {c.other}, true);
    asked<leadership_transfer> moves;
    moves.to = {third};
    c.node(c.lead).transfer(moves);
    REQUIRE(c.wait_for(moves).code == errc::ok);
    node_keyed_increment request;
    c.node(c.other).propose_once(request);
    c.run(milliseconds(100));
    CHECK(c.forwarded_by(c.lead) == 0);
    CHECK(c.count(third) == 1);
    c.hub.cut({third}, {c.other}, false);
    CHECK(c.wait_for(request).code == errc::ok);
}

TEST_CASE("openbao #3899: with a 0.1 member, no request depends on or waits for deduplication") {
    keyed_cluster c(3);
    const u64 lead = c.lead;
    node_keyed_increment own;
    client_keyed_increment clients;
    clients.key = c.key(1);
    CHECK(c.execute_once(lead, own).code == errc::ok);
    const error why = c.execute_once(lead, clients);
    CHECK(why.code == errc::busy);
    CHECK(to_string(why).find("not enabled") != std::string::npos);
    // A cluster that has had a 0.1 member may need to be downgraded again, so the feature level
    // stays at 1 until raise_level() is called.
    c.crash(3);
    c.at(3).heard.announces_version_1 = false;
    REQUIRE(c.start(3));
    c.elect();
    c.run(seconds(1));
    node_keyed_increment later;
    CHECK(c.execute_once(c.leader(), later).code == errc::ok);
    CHECK(c.status(c.leader()).level == 1);
    asked<operation> raised;
    c.node(c.leader()).raise_level(raised);
    REQUIRE(c.wait_for(raised).code == errc::ok);
    CHECK(c.status(c.leader()).keyed);
    c.run(milliseconds(300));
    client_keyed_increment now;
    now.key = c.key(1);
    CHECK(c.execute_once(c.follower(), now).code == errc::ok);
}

TEST_CASE("an invalid request id is rejected, and a closing node fails its forwarded requests") {
    keyed_cluster c;
    c.enable_idempotent_requests();
    const std::string too_long(65, 'k');
    for (const any_member::request_key& none :
         {any_member::request_key{}, {too_long}, {"client", 0}}) {
        client_keyed_increment request;
        request.key = none;
        CHECK(c.execute_once(c.other, request).code == errc::invalid_option);
    }
    c.at(c.lead).heard.drops_extension_messages = true;
    node_keyed_increment request;
    c.node(c.other).propose_once(request);
    c.run(milliseconds(10));
    c.node(c.other).close(c.now + seconds(1));
    CHECK(c.wait_for(request).code == errc::outcome_unknown);
}

TEST_CASE("a node with exactly_once does not open without a wall clock") {
    keyed_cluster c;
    c.crash(1);
    c.prepare = {};
    const error why = c.start(1).why();
    CHECK(why.code == errc::invalid_option);
    CHECK(to_string(why).find("clock") != std::string::npos);
}

TEST_CASE("requests are still attempted when they fill operations_max") {
    keyed_cluster c(0, [](node_options& each) { each.operations_max = 4; });
    c.enable_idempotent_requests();
    std::deque<node_keyed_increment> requests(4);
    for (node_keyed_increment& each : requests) c.node(c.other).propose_once(each);
    c.crash(c.lead);
    const u64 third = 6 - c.lead - c.other;
    std::deque<node_keyed_increment> others(4);
    for (node_keyed_increment& each : others) c.node(third).propose_once(each);
    for (node_keyed_increment& each : requests) CHECK(c.wait_for(each).code == errc::ok);
    for (node_keyed_increment& each : others) CHECK(c.wait_for(each).code == errc::ok);
}

TEST_CASE(
    "a member that is two deduplication windows behind catches up before it sets a request's "
    "expiry") {
    keyed_cluster c;
    c.enable_idempotent_requests();
    c.at(c.other).disk.late = true;
    for (int second = 0; second < 1300; ++second) {
        keyed::wall_ns += seconds(1).ns;
        node_keyed_increment plain;
        c.node(c.lead).propose(plain);
        REQUIRE(c.wait_for(plain).code == errc::ok);
    }
    c.run(milliseconds(200));
    node_keyed_increment request;
    c.node(c.other).propose_once(request);
    c.run(milliseconds(200));
    c.at(c.other).disk.late = false;
    c.node(c.other).storage().release();
    CHECK(c.wait_for(request).code == errc::ok);
    CHECK(c.count(c.other) == 1302);
}

TEST_CASE("replace_state() sends no deduplication table while a member may lack exactly_once") {
    keyed_cluster c(3), elsewhere;
    REQUIRE_FALSE(c.status(c.lead).keyed);
    elsewhere.enable_idempotent_requests();
    asked<snapshot_ticket> saved;
    elsewhere.node(1).snapshot_now(saved);
    REQUIRE(elsewhere.wait_for(saved).code == errc::ok);
    auto state = elsewhere.at(1).shelf.open(saved.id);
    REQUIRE(state->manifest().sections.size() == 2);
    const index_t before = c.status(c.lead).last;
    asked<operation> replaced;
    c.node(c.lead).replace_state(*state, replaced);
    REQUIRE(c.wait_for(replaced).code == errc::ok);
    CHECK(c.status(c.lead).last.value == before.value + 3);  // Begin, one section, and commit.
    CHECK(c.run_until([&] { return c.count(c.other) == 1; }));
}

TEST_CASE("a restarted leader appends no request before it has applied its log") {
    keyed_cluster c;
    c.enable_idempotent_requests();
    node_keyed_increment stored, plain, local, forwarded;
    REQUIRE(c.execute_once(c.lead, stored).code == errc::ok);
    const index_t last_stored = c.status(c.lead).last;
    for (u64 id = 1; id <= 3; ++id) c.at(id).options.seed += 10;  // The seed chooses the session.
    c.start_all();
    c.run(milliseconds(10));
    for (u64 id = 1; id <= 3; ++id) c.at(id).gate.closed = true;
    u64 elected = 1;
    REQUIRE(c.run_until([&] {
        elected = 1 + elected % 3;
        return c.status(elected).role == role_kind::leader;
    }));
    REQUIRE(c.status(elected).applied < last_stored);
    const index_t last = c.status(elected).last;
    const u64 follower = 1 + elected % 3;
    c.at(follower).gate.open();
    c.node(elected).propose(plain);
    c.node(elected).propose_once(local);
    c.node(follower).propose_once(forwarded);
    c.run(milliseconds(300));
    CHECK(c.status(elected).last == last);
    for (u64 id = 1; id <= 3; ++id) c.at(id).gate.open();
    for (auto* request : {&plain, &local, &forwarded}) CHECK(c.wait_for(*request).code == errc::ok);
    CHECK(c.count(elected) == 5);
}

TEST_CASE("a leader that replays its log holds idempotent requests, and keeps their order") {
    std::deque<node_keyed_increment> requests(4);
    keyed_cluster c;
    c.enable_idempotent_requests();
    c.other = 6 - c.lead - c.other;  // With its fixed seed, a restarted node repeats its ids.
    c.crash(c.other);
    c.at(c.other).disk.hard.commit_hint = c.status(c.lead).commit.previous();
    c.crash(c.lead);
    const u64 third = 6 - c.lead - c.other;
    bool acknowledges = false;
    c.at(third).heard.carry_message = [&](const envelope& mail) {
        if (!acknowledges && std::holds_alternative<append_reply>(mail.body)) return;
        if (!std::holds_alternative<vote_request>(mail.body))
            c.node(third).transport().inproc_transport::send(mail);
    };
    REQUIRE(c.start(c.other));
    REQUIRE(c.run_until([&] { return c.status(c.other).phase == node_phase::serving; }));
    c.at(c.other).gate.closed = true;
    REQUIRE(c.run_until([&] { return c.status(c.other).role == role_kind::leader; }));
    c.node(c.other).propose_once(requests[1]);
    c.node(c.other).propose_once(requests[2]);
    c.poll();
    acknowledges = true;
    REQUIRE(c.elect() == c.other);

    const index_t last = c.status(c.other).last;
    c.node(c.other).propose(requests[0]);
    c.run(milliseconds(200));
    REQUIRE(c.status(c.other).last == last);
    c.now = c.now + milliseconds(20);  // The held requests are due just as the replay completes.
    c.at(c.other).gate.open();
    c.poll();
    c.node(c.other).propose_once(requests[3]);
    u64 index = last.value;
    for (node_keyed_increment& request : requests) {
        REQUIRE(!c.wait_for(request));
        CHECK(load_le<u64>(as_bytes(request.reply).data()) == ++index);
    }
}

TEST_CASE("a follower learns that its request is committed before the leader applies it") {
    keyed_cluster c;
    c.enable_idempotent_requests();
    const index_t entry = c.status(c.lead).last.next();
    std::vector<u64> counts;  // The leader's register at each message that reports the commit.
    c.at(c.lead).heard.carry_message = [&](const envelope& mail) {
        const auto* append = std::get_if<append_request>(&mail.body);
        if (append != nullptr && append->commit >= entry && mail.peer.value == c.other)
            counts.push_back(c.count(c.lead));
        static_cast<inproc_transport&>(c.node(c.lead).transport()).send(mail);
    };
    node_keyed_increment request;
    CHECK(c.execute_once(c.other, request).code == errc::ok);
    c.at(c.lead).heard.carry_message = nullptr;
    CHECK(counts == std::vector<u64>{1});
}

namespace {

// Submits 1,000 requests per second to one member. The disks sync once every `sync_ticks` ticks.
struct steady_load {
    explicit steady_load(std::vector<i64> cycle_ms) : timeouts_ms(std::move(cycle_ms)) {
        c.enable_idempotent_requests();
        for (u64 id = 1; id <= 3; ++id) c.at(id).disk.late = true;
    }
    // Returns the percentage of this period's requests that have succeeded by its end.
    i64 run(u64 member, duration length) {
        const auto first = std::ssize(requests);
        for (const instant end = c.now + length; c.now < end; c.run(c.tick_length)) {
            const i64 timeout_ms = timeouts_ms[requests.size() % timeouts_ms.size()];
            requests.emplace_back().deadline = c.now + milliseconds(timeout_ms);
            c.node(member).propose_once(requests.back());
            if (cancels && requests.size() > 100 && !requests.rbegin()[100].done())
                c.node(member).cancel(requests.rbegin()[100]);
            if (requests.size() % sync_ticks != 0) continue;
            for (u64 id = 1; id <= 3; ++id) c.node(id).storage().release();
        }
        const auto succeeded = std::count_if(requests.begin() + first, requests.end(),
                                             [](const auto& each) { return each.ok(); });
        return 100 * succeeded / (std::ssize(requests) - first);
    }
    void check_order() const {
        u64 before = 0, reordered = 0;
        for (const node_keyed_increment& each : requests) {
            if (!each.ok()) continue;
            const u64 executed_at = load_le<u64>(as_bytes(each.reply).data());
            reordered += std::exchange(before, executed_at) >= executed_at ? 1U : 0U;
        }
        CHECK(reordered == 0);
    }

    std::vector<i64> timeouts_ms;
    std::size_t sync_ticks = 10;
    bool cancels = false;  // Each request is cancelled after 100 ms.
    std::deque<node_keyed_increment> requests;
    keyed_cluster c;  // It is destroyed before the requests that it holds.
};

}  // namespace

TEST_CASE("a member with mixed timeouts recovers from a failover in which some requests expire") {
    steady_load load({30'000, 500});
    load.c.cut_off(load.c.lead);
    load.run(load.c.other, seconds(5));
    CHECK(load.run(load.c.other, seconds(1)) >= 95);
    load.check_order();
}

TEST_CASE("a member recovers from rejections that have outlasted the timeout of its requests") {
    bool cancels = false;
    SUBCASE("by deadline") {}
    SUBCASE("by cancellation") { cancels = true; }
    for (const u32 sync_ticks : {10U, 13U, 20U, 31U}) {
        CAPTURE(sync_ticks);
        asked<leadership_transfer> transfer;
        steady_load load({500});
        load.cancels = cancels;
        keyed_cluster& c = load.c;
        load.sync_ticks = sync_ticks;
        const u64 member = sync_ticks == 10 ? c.lead : c.other;
        transfer.to = {6 - c.lead - c.other};
        c.cut_off(transfer.to.value);
        c.node(c.lead).transfer(transfer);
        CHECK(load.run(member, milliseconds(800)) == 0);
        load.run(member, seconds(2));
        CHECK(load.run(member, seconds(1)) >= 90);
        load.check_order();
    }
}

TEST_CASE("a follower does not mistake full disks for a low capacity") {
    std::deque<node_keyed_increment> requests;
    keyed_cluster c;
    c.enable_idempotent_requests();
    const auto set_full = [&](bool is_full) {
        for (u64 id = 1; id <= 3; ++id) c.at(id).disk.full = is_full;
    };
    // The disks have space for a few entries every four seconds.
    for (int round = 0; round < 6; ++round) {
        set_full(true);
        for (int each = 0; each < 40; ++each) {
            requests.emplace_back().deadline = c.now + seconds(50);
            c.node(c.other).propose_once(requests.back());
            c.run(milliseconds(100));
        }
        set_full(false);
        const u64 before = c.count(c.other);
        REQUIRE(c.run_until([&] { return c.count(c.other) > before; }));
    }
    CHECK(c.count(c.lead) < 100);
    c.run(seconds(5));
    CHECK(std::ranges::count_if(requests, [](const auto& each) { return each.ok(); }) == 240);
}

TEST_CASE("a new request does not follow an attempt that the table is going to reject") {
    keyed_cluster c;
    c.enable_idempotent_requests();
    const auto submit = [&](node_keyed_increment& request) {
        c.node(c.other).propose_once(request);
        c.run(milliseconds(5));
    };
    const auto sync_disks = [&](bool holds_next_writes) {
        for (u64 id = 1; id <= 3; ++id) {
            c.at(id).disk.late = holds_next_writes;
            c.node(id).storage().release();
        }
    };
    node_keyed_increment lost, out_of_order, in_flight, next, last;
    sync_disks(true);
    c.at(c.other).heard.drops_extension_messages = true;
    submit(lost);
    c.at(c.other).heard.drops_extension_messages = false;
    submit(out_of_order);
    sync_disks(true);
    submit(in_flight);
    const u64 forwarded = c.forwarded_by(c.other);
    c.node(c.other).cancel(lost);
    c.node(c.other).cancel(out_of_order);
    submit(next);
    submit(last);
    c.node(c.other).cancel(last);  // The node reconsiders all open requests.
    c.run(milliseconds(5));
    CHECK(c.forwarded_by(c.other) == forwarded);
    sync_disks(false);
    CHECK(c.wait_for(next).code == errc::ok);
    CHECK(in_flight.ok());
    // The cancelled requests were in doubt, and were sent again to fill the gap before `in_flight`.
    CHECK(lost.how.code == errc::outcome_unknown);
    CHECK(c.count(c.other) == 5);
}

TEST_CASE("a request that has expired while the event loop was blocked is not sent") {
    static instant clock;
    keyed_cluster c;
    c.enable_idempotent_requests();
    c.node(c.lead).use_clocks({.monotonic = []() noexcept { return clock; },
                               .unix_ns = []() noexcept { return keyed::wall_ns; }});
    clock = c.now + seconds(2);  // The iteration that takes the requests began two seconds ago.
    node_keyed_increment first, expired, last;
    expired.deadline = c.now + seconds(1);
    last.deadline = c.now + seconds(3);
    for (auto* each : {&first, &expired, &last}) c.node(c.lead).propose_once(*each);
    CHECK(outcome_of(c.wait_for(expired).code) == outcome::not_done);
    CHECK(c.wait_for(last).code == errc::ok);
    CHECK(first.ok());
    CHECK(c.count(c.lead) == 3);
}
