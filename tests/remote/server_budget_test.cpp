// The command server's budget and its waiting queries, with real nodes in virtual time.
#include "support/simulated_service.hpp"

namespace server_budget_test {

using namespace remote_support;
using doctest::Contains;

// Connects a client of 0.4 that sends `count` copies of `query`, and never reads.
template <class Query>
memory_network::link& flood(simulated_service& site, const Query& query, u64 count) {
    memory_network::link& link = site.servers[site.leader()].network.dial("");
    std::string body;
    store_le(raftkit::detail::serialize_into<ledger>(body, query, 2).data(),
             raftkit::detail::id_in<Query>(ledger_service::query_set{}));
    protocol::append(link.received, protocol::hello{.name = protocol::view_of("ledger")});
    for (u64 tag = 1; tag <= count; ++tag) {
        protocol::append(
            link.received,
            protocol::request{1, tag, 0, 0, {}, 60'000, true, protocol::view_of(body)});
    }
    site.run(milliseconds(20));
    return link;
}
u64 searches_at(simulated_service& site, u64 id) {
    return site.node(id).machine().machine().searches;
}
u64 waiting_queries() { return raftkit::detail::clients_of_process.waiting_queries; }

TEST_CASE("a burst of queries runs in slices, and another client overtakes it") {
    simulated_service site;
    auto &busy = site.add_user(), &other = site.add_user();
    for (auto* each : {&busy, &other}) site.write(*each);
    site.servers[site.leader()].dispatcher->port().clock = []() noexcept {
        static instant time{};
        return time = time + milliseconds(1);  // Each query takes this long.
    };
    const auto answered = [&] {
        return std::ranges::count_if(site.calls, [](const auto& each) { return each.reply != 0; });
    };
    for (int each = 0; each < 1000; ++each) site.begin(busy, true);
    site.run(milliseconds(20));
    CHECK(site.await(site.begin(other, true)).reply == 2);
    CHECK(site.write(other).reply == 3);
    CHECK(answered() < 300);
    CHECK(site.run_until([&] { return answered() == 1004; }));
}

TEST_CASE("old waiting queries on a busy key do not starve the newer queries of their client") {
    simulated_service site;
    auto &reader = site.add_user(), &writer = site.add_user();
    site.write(writer);
    for (int each = 0; each < 600; ++each) site.ask(reader, position_of{7777}, minutes(1));
    site.run(milliseconds(50));
    const auto& newer = site.ask(reader, position_of{8888});
    site.run(milliseconds(50));
    protocol::dispatcher<memory_network>& server = *site.servers[site.leader()].dispatcher;
    server.port().clock = []() noexcept {
        static instant time{};
        return time = time + microseconds(250);  // A slice has time for 16 queries.
    };
    const auto run_busy_key = [&] {
        for (int tick = 0; tick < 100; ++tick) {
            server.port().waiting.release_if([](const auto&) { return true; });
            site.run(site.tick_length);
        }
    };
    run_busy_key();
    site.send(writer, push{8888});
    std::vector<const simulated_service::call*> ordinary(20);
    for (auto& each : ordinary) each = &site.begin(reader, true);
    run_busy_key();
    CHECK(newer.reply == 2);
    for (const auto* each : ordinary) CHECK(each->reply != 0);
}

TEST_CASE("clients that send one slow query at a time take turns") {
    simulated_service site;
    site.servers[site.leader()].dispatcher->port().clock = []() noexcept {
        static instant time{};
        return time = time + milliseconds(5);
    };
    std::array<const simulated_service::call*, 20> pending{};
    std::array<int, 20> answered{};
    for (auto& each : pending) each = &site.begin(site.add_user(), true);
    for (int tick = 0; tick < 1000; ++tick) {
        site.run(site.tick_length);
        for (std::size_t at = 0; at < pending.size(); ++at) {
            if (pending[at]->finished == never) continue;
            ++answered[at];
            pending[at] = &site.begin(site.users[at], true);
        }
    }
    CHECK(std::ranges::min(answered) * 2 > std::ranges::max(answered));
}

TEST_CASE("clients that do not read share the budget for replies, and leave space for others") {
    simulated_service site;
    site.restart_with({.buffered_bytes_max = 16U << 20});
    u64 held = 0;
    for (int each = 0; each < 6; ++each) held += flood(site, filler{100'000}, 100).unsent.size();
    auto& user = site.add_user();
    for (int each = 0; each < 30; ++each) held += flood(site, filler{100'000}, 100).unsent.size();
    CHECK((held >> 20) == 8);
    CHECK(site.write(user).reply == 1);
    CHECK(site.await(site.begin(user, true, milliseconds(100))).reply == 1);
    site.cut_connections(site.leader());
    CHECK(site.await(site.begin(user, true)).reply == 1);
    CHECK(site.servers[site.leader()].dispatcher->port().replies.used == 0);
    flood(site, filler{100'000}, 100);
    CHECK(site.await(site.begin(user, true, milliseconds(100))).reply == 1);
}

TEST_CASE("a client beyond the limit on connections learns why, and gets in later") {
    simulated_service site;
    site.restart_with({.connections_max = 1});
    memory_network::link& first = flood(site, length{}, 0);
    auto& user = site.add_user();
    CHECK(to_string(site.await(site.begin(user, false, seconds(1))).why).c_str() ==
          Contains("limit on connections"));
    first.close({errc::io});
    CHECK(site.write(user).reply == 1);
}

TEST_CASE("a client of 0.4 gets an error without its subject") {
    simulated_service site;
    CHECK(flood(site, value_at{"two"}, 1).unsent.find("stoi") == std::string::npos);
    CHECK(flood(site, value_at{"two"}, 1).unsent.find("exception") != std::string::npos);
}

TEST_CASE("a waiting query runs again only for its key, and writes nothing") {
    simulated_service site;
    auto &waiter = site.add_user(), &writer = site.add_user();
    site.write(writer);
    const u64 leader = site.leader();
    const index_t before = site.status(leader).last;
    auto& call = site.ask(waiter, position_of{777}, minutes(1));
    site.run(seconds(10));
    CHECK(site.status(leader).last == before);
    site.write(writer);
    CHECK(site.write(waiter).reply == 3);
    CHECK(searches_at(site, leader) == 1);
    const instant written = site.await(site.send(writer, push{777})).finished;
    CHECK(site.await(call).reply == 4);
    CHECK(call.finished - written < milliseconds(10));
    CHECK(searches_at(site, leader) == 2);
}

TEST_CASE("a waiting query follows the leader") {
    simulated_service site;
    auto &waiter = site.add_user(), &writer = site.add_user();
    auto& call = site.ask(waiter, position_of{777});
    site.run(seconds(2));
    const u64 old = site.leader();
    SUBCASE("after a crash") { site.kill(old); }
    SUBCASE("after a partition") { site.cut_off(old); }
    SUBCASE("after a hang") { site.servers[old].node_hangs = true; }
    site.await(site.send(writer, push{777}));
    CHECK(site.await(call).reply == 1);
}

TEST_CASE("a waiting query runs again when the state is replaced") {
    simulated_service site;
    auto& user = site.add_user();
    site.await(site.send(user, push{777}));
    const u64 leader = site.leader();
    auto backup = site.at(leader).shelf.open(site.save(leader)).value();
    const std::string bytes = typed::encode<ledger>(wipe{});
    node_tests::asked<proposal> wiping;
    wiping.command = as_bytes(bytes);
    REQUIRE(!site.execute(wiping));
    auto& call = site.ask(user, position_of{777});
    site.run(seconds(1));
    REQUIRE(call.finished == never);
    node_tests::asked<operation> replacing;
    site.node(leader).replace_state(backup, replacing);
    CHECK(site.await(call).reply == 1);
    REQUIRE(site.run_until([&] { return replacing.done(); }));
}

TEST_CASE("waiting queries are limited, hold up no command, and end with their timeout or client") {
    simulated_service site;
    site.restart_with({.buffered_bytes_max = 8U << 20});
    auto& user = site.add_user();
    for (u64 each = 0; each < 1100; ++each) site.ask(user, position_of{5000 + each}, seconds(2));
    CHECK(site.await(site.calls.back()).why.code == errc::too_large);
    CHECK(site.write(user).reply == 1);
    CHECK(waiting_queries() > 1000);
    CHECK(to_string(site.await(site.calls.front()).why).c_str() == Contains("had no answer"));
    flood(site, position_of{777}, 10).close({errc::io});
    site.run(milliseconds(500));
    CHECK(waiting_queries() == 0);
}

}  // namespace server_budget_test
