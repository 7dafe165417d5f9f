// The client's retry logic against real nodes in virtual time. RAFTKIT_SEEDS and RAFTKIT_FIRST_SEED
// select the random schedules.
#include "remote/support/simulated_service.hpp"
#include "support/seeds.hpp"

#include <doctest/doctest.h>

#include <sstream>

#include <algorithm>
#include <map>
#include <string>
#include <vector>

using namespace remote_support;
using doctest::Contains;

namespace {

void inject_fault(simulated_service& site) {
    const u64 id =
        site.leader() != 0 && site.random.below(3) != 0 ? site.leader() : site.random.between(1, 3);
    if (site.twin != nullptr && site.random.below(2) == 0)
        site.aliases[simulated_service::address_of(id)] =
            "twin" + std::to_string(site.random.between(1, 3)) + ":1";
    switch (site.random.below(6)) {
        case 0: return site.kill(id);
        case 1: return site.cut_off(id);
        case 2: site.servers[id].is_silent = true; return;
        case 3: site.servers[id].node_hangs = true; return;
        default: return site.cut_connections(id);
    }
}

void heal(simulated_service& site) {
    site.aliases.clear();  // The connections to the unrelated cluster stay open.
    for (auto& [id, server] : site.servers) {
        server.is_silent = server.node_hangs = false;
        site.at(id).up == nullptr ? site.restart(id) : site.cut_off(id, false);
    }
}

// Every reply is a length of the ledger, so the history is linearizable if the replies match the
// final ledger and never decrease in real time.
void check_history(simulated_service& site) {
    std::map<u64, u64> positions;
    for (const u64 value : site.executed())
        REQUIRE(positions.emplace(value, positions.size() + 1).second);
    for (const simulated_service::call& each : site.calls) {
        CAPTURE(each.value);
        REQUIRE(each.finished <= each.deadline + site.tick_length);
        if (outcome_of(each.why.code) == outcome::not_done)
            REQUIRE_FALSE(positions.contains(each.value));
        if (each.is_query) REQUIRE(each.why.code != errc::outcome_unknown);
        if (outcome_of(each.why.code) != outcome::done || each.may_wait) continue;
        if (!each.is_query) REQUIRE(positions[each.value] == each.reply);
        REQUIRE(std::ranges::none_of(site.calls, [&](const auto& earlier) {
            return earlier.reply + (each.is_query ? 0 : 1) > each.reply &&
                   earlier.finished < each.started;
        }));
    }
}

}  // namespace

TEST_CASE("remote calls are linearizable and report true outcomes under random faults") {
    const auto seeds = seed_choice::seeds_from(1, 16);
    std::map<outcome, u64> outcomes;
    u64 recovered = 0, rejected_in_doubt = 0;
    // With this seed, a client knows one member of its cluster and all members of another.
    std::vector<u64> chosen{70'002'380};
    chosen.push_back(880'000'408);  // Two stalls in a row look like a very low capacity.
    for (u64 each = 0; each < seeds.count; ++each) chosen.push_back(seeds.first + each);
    for (const u64 seed : chosen) {
        CAPTURE(seed);
        const bool uses_ids = seed % 2 == 0;
        simulated_service twin(uses_ids, ~seed, false, true), site(uses_ids, seed);
        site.tick_length = milliseconds(5);
        auto &patient = site.add_user(), &hasty = site.add_user({"node2:1"});
        if (seed % 4 < 2) {  // Addresses are reused once both clients know their cluster.
            for (auto* each : {&patient, &hasty}) site.write(*each);
            site.twin = &twin;
        }
        std::vector<const simulated_service::call*> patient_writes;
        std::map<u64, const simulated_service::call*> waits;  // By the value of a patient write.
        const auto pause = [&](u64 most) {
            return milliseconds(i64(site.random.between(1, most)));
        };
        // Compilers evaluate arguments in different orders, so each draw has its own statement.
        const auto begin_any = [&](auto& user, u64 timeout_max) {
            const bool is_query = site.random.below(2) == 0;
            site.begin(user, is_query, pause(timeout_max));
        };
        for (const instant end = site.now + seconds(10); site.now < end;) {
            for (int burst = 0; burst < 5; ++burst) {
                patient_writes.push_back(&site.begin(patient, false, seconds(20)));
                if (site.random.below(8) == 0)
                    site.send(patient, wipe{});  // The server rejects it.
                begin_any(patient, 100);
                begin_any(hasty, 3000);
                site.run(pause(15));
            }
            const u64 awaited = patient_writes.back()->value;
            waits[awaited] = &site.ask(hasty, position_of{awaited}, seconds(19));
            if (site.random.below(2) == 0) inject_fault(site);
            site.run(pause(site.random.below(4) == 0 ? 3000 : 100));
            if (site.random.below(2) == 0) heal(site);
        }
        heal(site);
        for (auto& each : site.calls) ++outcomes[outcome_of(site.await(each).why.code)];
        site.run(seconds(3));
        REQUIRE(site.write(hasty).why.code == errc::ok);
        REQUIRE(twin.executed().empty());
        check_history(site);
        u64 previous = 0;
        for (const auto* each : patient_writes) {
            if (uses_ids) REQUIRE(std::exchange(previous, each->reply) < each->reply);
            recovered += each->may_have_executed;
            if (waits.contains(each->value) && !each->why &&
                each->finished < each->started + seconds(15))
                REQUIRE(waits[each->value]->reply == each->reply);
        }
        for (const auto& each : site.calls)
            rejected_in_doubt += each.why.code == errc::outcome_unknown &&
                                 each.why.detail == u64(errc::incompatible);
    }
    if (seeds.count < 16) return;
    CHECK(outcomes.size() == 3);
    CHECK(recovered != 0);
    CHECK(rejected_in_doubt != 0);
}

TEST_CASE("a client names both histories if only another cluster answers, unless it may follow") {
    for (const bool follows : {false, true}) {
        simulated_service twin(true, 2, false, true), site;
        site.twin = &twin;
        auto& user = site.add_user({"node1:1"}, {.follows_new_history = follows});
        site.write(user);
        site.run(seconds(1));  // The client learns the addresses of the other members.
        const u64 history = site.status(1).history;
        site.aliases["node1:1"] = "twin1:1";
        for (u64 id = 1; id <= 3; ++id) site.kill(id);
        site.run(seconds(1));
        const error why = site.await(site.begin(user, false, seconds(5))).why;
        CHECK(twin.executed().size() == (follows ? 1 : 0));
        if (follows) continue;
        CHECK(why.code == errc::foreign);
        for (const u64 each : {history, twin.status(1).history})
            CHECK(to_string(why).c_str() ==
                  Contains((std::ostringstream() << std::hex << each).str().c_str()));
        for (u64 id = 2; id <= 3; ++id) site.restart(id);
        CHECK(site.write(user).reply == 2);
    }
}

TEST_CASE("a command whose reply was lost is repeated only with a request id") {
    for (const bool uses_ids : {false, true}) {
        simulated_service site(uses_ids);
        auto& user = site.add_user();
        auto& call = site.begin(user, false);
        REQUIRE(site.run_until(
            [&] { return site.node(site.leader()).machine()->state.values.size() == 1; }));
        site.kill(site.leader());
        CHECK(site.await(call).why.code == (uses_ids ? errc::ok : errc::outcome_unknown));
        CHECK(site.write(user).reply == 2);
    }
}

TEST_CASE("a client omits request ids until an upgraded cluster has enabled them") {
    simulated_service site(true, 1, true);
    auto& user = site.add_user();
    CHECK(site.write(user).reply == 1);
    CHECK(site.write(user).until.ns == 0);
    CHECK(user.router->sent_without_id() == 2);
    site.at(3).heard.announces_version_1 = false;
    site.restart(3);
    site.run(seconds(5));
    node_tests::asked<operation> raise;
    site.node(site.elect()).raise_level(raise);
    REQUIRE(site.run_until([&] { return raise.done(); }));
    CHECK(site.write(user).reply == 3);
    CHECK(site.write(user).until.ns != 0);
}

TEST_CASE("a remote query writes nothing to the log") {
    simulated_service site;
    auto& user = site.add_user();
    site.write(user);
    const index_t before = site.status(site.leader()).last;
    CHECK(site.await(site.begin(user, true)).reply == 1);
    CHECK(site.status(site.leader()).last == before);
}

TEST_CASE("a client continues soon after the election, however the leader was lost") {
    for (u64 seed = 1; seed <= 8; ++seed) {
        CAPTURE(seed);
        simulated_service site(true, seed);
        const u64 old = site.leader();
        auto& user = site.add_user({simulated_service::address_of(old)});
        site.write(user);
        const bool is_killed = seed > 3;
        is_killed ? site.kill(old) : site.cut_off(old);
        site.servers[old].node_hangs = seed == 2;
        site.servers[old].is_silent = seed == 3;
        auto& call = site.begin(user, false);
        REQUIRE(site.run_until([&] {
            return site.status(old % 3 + 1).serving_reads ||
                   site.status((old + 1) % 3 + 1).serving_reads;
        }));
        const instant elected = site.now;
        CHECK(site.await(call).reply == 2);
        CHECK((site.now - elected).ns < milliseconds(is_killed ? 100 : 1000).ns);
    }
}

TEST_CASE("the new leader's replies do not hide a command that is stuck at an isolated leader") {
    // A leader that steps down rejects its queries, but cannot know the outcome of its commands.
    bool uses_ids = true;
    SUBCASE("with request ids") {}
    SUBCASE("without request ids") { uses_ids = false; }
    for (i64 delay_ms = 0; delay_ms < 2500; delay_ms += 400) {
        CAPTURE(delay_ms);
        simulated_service site(uses_ids);
        site.tick_length = milliseconds(5);
        auto& user = site.add_user();
        site.write(user);
        site.cut_off(site.leader());
        site.run(milliseconds(delay_ms));
        auto& stuck = site.begin(user, false, seconds(30));
        for (int query = 0; query < 20; ++query) {
            REQUIRE(site.await(site.begin(user, true)).why.code == errc::ok);
            site.run(milliseconds(100));
        }
        CHECK((stuck.reply == 2 || (!uses_ids && stuck.why.code == errc::outcome_unknown)));
    }
}

TEST_CASE("an idle client follows the replacement of all members") {
    simulated_service site;
    auto& user = site.add_user({"node1:1"});
    site.write(user);
    for (u64 id = 4; id <= 6; ++id) {
        site.add_node().options.who.cluster = site.status(site.elect()).cluster;
        site.restart(id);
        node_tests::asked<member_care::replacement> change;
        change.gone = {id - 3};
        change.fresh = {id};
        change.address = simulated_service::address_of(id);
        site.node(site.elect()).replace_member(change);
        REQUIRE(site.run_until([&] { return change.done(); }));
        REQUIRE(change.ok());
        site.kill(id - 3);
        site.run(seconds(2));
    }
    CHECK(site.write(user).reply == 2);
    // The client now redials only the address that it was given.
    const u64 dials = user.network.last_id;
    site.run(seconds(3));
    CHECK(user.network.last_id - dials == 3);
}

TEST_CASE("a client that was idle for longer than the request window can still write") {
    simulated_service site;
    site.tick_length = milliseconds(20);
    auto &idle = site.add_user(), &active = site.add_user();
    site.write(idle);
    for (int second = 0; second < 25; ++second) {
        site.write(active);
        site.run(seconds(1));
    }
    CHECK(site.write(idle).reply == 27);
}

TEST_CASE("a call that was never sent names its obstacle, and the client backs off") {
    simulated_service site;
    site.tick_length = milliseconds(5);
    auto& user = site.add_user();
    const auto failure = [&](u64 group) {
        return site.await(site.begin(user, false, seconds(8), group)).why;
    };
    CHECK(to_string(failure(9)).c_str() == Contains("serves the group"));
    site.servers[site.leader()].is_silent = true;
    CHECK(to_string(failure(1)).c_str() == Contains("has not reached its command port"));
    heal(site);
    site.kill(site.follower());
    site.kill(site.leader());
    CHECK(failure(1).code == errc::not_leader);
    for (u64 id = 1; id <= 3; ++id) site.kill(id);
    const u64 dials = user.network.last_id;
    CHECK(failure(1).code == errc::io);
    CHECK(user.network.last_id - dials < 100);
}

TEST_CASE("a client does not carry a request over to another cluster or history") {
    for (const u64 cluster : {u64{1}, u64{2}}) {
        simulated_service site;
        auto& user = site.add_user({"node1:1"});
        auto& call = site.begin(user, false, seconds(1));
        // The test plays the server.
        site.servers[1].is_silent = true;
        const auto answer = [&](const protocol::located& leader) {
            site.run(milliseconds(50));
            std::string& input = user.network.links.rbegin()->second.received;
            protocol::append(input, protocol::welcome{0, 1000});
            protocol::append(input, leader);
            site.run(milliseconds(50));
        };
        answer({1, 1, 1, {1}, minutes(1)});
        REQUIRE(call.server != 0);
        user.network.links.begin()->second.close({errc::io});
        answer({1, cluster, cluster == 1 ? 2U : 1U, {1}, minutes(1)});
        CHECK(call.server == 0);
        CHECK(site.await(call).why.code == errc::outcome_unknown);
        if (cluster != 1) continue;
        user.network.links.begin()->second.close({errc::io});
        auto& later = site.begin(user, false, seconds(1));
        answer({1, 1, 1, {1}, minutes(1)});
        CHECK(site.await(later).why.code == errc::foreign);
    }
}

TEST_CASE("a server bounds the replies for a client that does not read") {
    simulated_service site;
    memory_network::link& slow = site.servers[site.leader()].network.dial("");
    std::string query("\2\0", 2);
    raftkit::detail::serialize_into<ledger>(query, filler{1U << 20}, 2);
    protocol::append(slow.received, protocol::hello{.name = protocol::view_of("ledger")});
    for (u64 tag = 1; tag <= 100; ++tag) {
        protocol::append(slow.received,
                         protocol::request{1, tag, 0, 0, {}, 1000, true, protocol::view_of(query)});
    }
    CHECK(site.write(site.add_user()).reply == 1);
    CHECK((slow.unsent.size() >> 20) == 8);
    CHECK(slow.is_paused);
}

TEST_CASE("a client finds each new leader behind one load balancer address") {
    for (u64 seed = 1; seed <= 8; ++seed) {
        CAPTURE(seed);
        simulated_service site(true, seed);
        site.restart_with({.advertise = seed % 2 == 0 ? "balancer:1" : "internal:1"});
        auto& user = site.add_user({"balancer:1"});
        for (u64 round = 0; round < 3; ++round) {
            CHECK(site.write(user).reply == 2 * round + 1);
            const u64 old = site.leader();
            site.servers[old].node_hangs = true;
            CHECK(site.write(user).reply == 2 * round + 2);
            heal(site);
            site.restart(old);
        }
        site.run(seconds(30));
        CHECK(user.network.links.size() <= 4);
    }
}

TEST_CASE("a client waits for slow name lookups, and names them if its timeout is shorter") {
    simulated_service site;
    site.lookup_time = seconds(5);
    auto& user = site.add_user({simulated_service::address_of(site.follower())});
    CHECK(to_string(site.await(site.begin(user, false, seconds(3))).why).c_str() ==
          Contains("name servers"));
    CHECK(site.write(user).reply == 1);
}

TEST_CASE("rejected commands cost the commands behind them no log entries, and keep their order") {
    simulated_service site;
    for (u64 id = 1; id <= 3; ++id) site.at(id).options.command_bytes_max = 1024;
    site.restart_with({});
    auto& user = site.add_user();
    site.write(user);
    const u64 before = site.status(site.leader()).last.value;
    const instant began = site.now;
    std::vector<simulated_service::call*> valid, rejected;
    for (int each = 0; each < 900; ++each) {
        if (each % 18 == 0) rejected.push_back(&site.send(user, wipe{}));
        if (each % 18 == 9)
            rejected.push_back(&site.send(user, produce{1, std::string(2000, 'a')}));
        valid.push_back(&site.begin(user, false));
    }
    bool is_in_doubt = false;
    SUBCASE("at the first attempt") {}
    SUBCASE("after a lost connection") {
        site.run(site.tick_length);
        site.cut_connections(site.leader());
        is_in_doubt = true;
    }
    for (u64 position = 1; auto* each : valid) REQUIRE(site.await(*each).reply == ++position);
    for (auto* each : rejected)
        REQUIRE(outcome_of(site.await(*each).why.code) ==
                (is_in_doubt ? outcome::unknown : outcome::not_done));
    CHECK(site.status(site.leader()).last.value - before < 1100);
    CHECK(site.now - began < milliseconds(is_in_doubt ? 2000 : 100));
}

TEST_CASE("an error or an exception fails only its query, with its message") {
    simulated_service site;
    auto& user = site.add_user();
    const auto failure = [&](const char* position) {
        return to_string(site.await(site.ask(user, value_at{position})).why);
    };
    CHECK(failure("1").c_str() == Contains("the ledger is empty"));
    const u64 value = site.write(user).value;
    CHECK(failure("2").c_str() == Contains("threw an exception: vector"));
    CHECK(failure("two").c_str() == Contains("threw an exception: stoi"));
    CHECK(site.await(site.ask(user, value_at{"1"})).reply == value);
}

TEST_CASE("a node's own oversized commands do not hold up the commands behind them") {
    simulated_service site;
    for (u64 id = 1; id <= 3; ++id) site.at(id).options.command_bytes_max = 1024;
    site.restart_with({});
    site.write(site.add_user());
    const u64 leader = site.leader(), before = site.status(leader).last.value;
    const std::string valid = typed::encode<ledger>(push{1}), large(2000, 'a');
    std::deque<node_tests::asked<proposal>> commands(100);
    for (int number = 0; auto& each : commands) {
        each.command = as_bytes(number++ % 10 == 0 ? large : valid);
        site.node(leader).propose_once(each);
    }
    REQUIRE(site.run_until([&] { return commands.back().done(); }));
    CHECK(site.executed().size() == 91);
    CHECK(site.status(leader).last.value - before < 100);
}

TEST_CASE("after a command has expired at a hung leader, new commands leave no further gaps") {
    simulated_service service;
    auto& sender = service.add_user();
    REQUIRE(!service.write(sender).why);
    service.servers[service.elect()].node_hangs = true;
    auto& first = service.begin(sender, false);
    CHECK(service.await(service.begin(sender, false, milliseconds(50))).why.code ==
          errc::outcome_unknown);
    CHECK(service.await(service.begin(sender, false, milliseconds(50))).why.code ==
          errc::timed_out);
    CHECK(!service.write(sender).why);
    CHECK(!service.await(first).why);
}
