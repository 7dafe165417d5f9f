// Tests replicated timers and the leader's validation of typed commands, in virtual time.
#include <raftkit/timers.hpp>

#include <doctest/doctest.h>

#include <raftkit/exactly_once.hpp>

#include <node/support/cluster.hpp>
#include <node/support/leases.hpp>

using namespace raftkit;
using namespace node_tests;
using lease_tests::count;
using lease_tests::grant;
using lease_tests::leases;

namespace {

constexpr duration year = minutes(365L * 24 * 60);
i64& wall_clock() {
    static i64 unix_ns = 0;
    return unix_ns;
}

struct typed_request : asked<proposal> {
    explicit typed_request(std::string encoded) : bytes(std::move(encoded)) {
        command = as_bytes(bytes);
    }
    std::string bytes;
};

struct lease_cluster : basic_cluster<memory_host<test_policies, exactly_once<leases>>> {
    lease_cluster() : basic_cluster(3) {
        wall_clock() = (year * 50).ns;
        prepare = [](node_type& each) {
            each.use_clocks({.unix_ns = []() noexcept { return wall_clock(); }});
        };
    }
    u64 start_and_elect() {
        start_all();
        REQUIRE(run_until([&] { return leader() != 0 && status(leader()).commands == 2; }));
        return leader();
    }
    template <class Command>
    auto send(const Command& typed) {
        typed_request request(typed::encode<leases>(typed));
        const error why = execute(request);
        return typed::decode_reply<leases, Command>(why, as_bytes(request.reply));
    }
    const lease_tests::lease_table& table(u64 id) { return node(id).machine().machine().table; }
    // Returns how long the leader, whichever node that is, takes to apply the next expiry.
    duration time_to_expiry() {
        const instant began = now;
        const std::size_t before = table(leader()).expired.size();
        REQUIRE(run_until([&] { return leader() != 0 && table(leader()).expired.size() > before; },
                          minutes(2)));
        return now - began;
    }
    void check_replicas_agree() {
        REQUIRE(run_until([&] {
            return status(1).applied == status(2).applied && status(2).applied == status(3).applied;
        }));
        CHECK(table(1) == table(2));
        CHECK(table(1) == table(3));
    }
    const node_options& options() { return at(1).options; }
};

}  // namespace

TEST_CASE("a timer fires on time, at the same index and the same time on every replica") {
    lease_cluster c;
    c.start_and_elect();
    c.run(seconds(30));  // A stale clock would make the lease expire at once.
    const instant sent = c.now;
    const result<instant> granted = c.send(grant{"a", milliseconds(5013)});
    REQUIRE(granted);
    c.time_to_expiry();
    CHECK(c.now - sent >= milliseconds(5013));
    CHECK(c.now - sent <= milliseconds(5020));
    c.check_replicas_agree();
    REQUIRE(c.table(1).expired.size() == 1);
    CHECK(c.table(1).expired[0].now >= *granted + milliseconds(5013));
}

TEST_CASE("an idle cluster writes only while a timer is pending") {
    lease_cluster c;
    const u64 leader = c.start_and_elect();
    c.run(seconds(10));
    REQUIRE(c.send(grant{"a", minutes(10)}));
    index_t last = c.status(leader).last;
    c.run(c.options().election_timeout_max * 10 + milliseconds(5));
    CHECK(c.status(leader).last.value - last.value == 10);
    REQUIRE(c.send(lease_tests::revoke{"a"}));
    last = c.status(leader).last;
    c.run(seconds(30));
    CHECK(c.status(leader).last == last);
}

TEST_CASE("idle leaders append their regular clock entries at common times, and never late") {
    lease_cluster c;
    const u64 leader = c.start_and_elect();
    const duration interval = c.options().election_timeout_max;
    for (const i64 pause_ms : {5003, 37, 411}) {
        c.run(milliseconds(pause_ms));
        REQUIRE(c.send(grant{"a", minutes(10)}));
        for (int entries = 0; entries < 2; ++entries) {
            const instant previous = c.now;
            const index_t last = c.status(leader).last;
            REQUIRE(c.run_until([&] { return c.status(leader).last != last; }));
            CHECK(c.now - previous <= interval);
            CHECK(c.now.ns % (interval / 4).ns <= c.tick_length.ns);
        }
    }
}

TEST_CASE("a lease of no length expires at once") {
    lease_cluster c;
    c.start_and_elect();
    REQUIRE(c.send(grant{"a", {}}));
    CHECK(c.time_to_expiry() <= milliseconds(6));
}

TEST_CASE("a wall clock that jumps by a year does not affect a lease") {
    for (const duration jump : {year, year * -1}) {
        lease_cluster c;
        c.start_and_elect();
        REQUIRE(c.send(grant{"a", seconds(5)}));
        wall_clock() += jump.ns;
        const duration took = c.time_to_expiry();
        CHECK(took >= milliseconds(4990));
        CHECK(took <= milliseconds(5010));
    }
}

TEST_CASE("a failover lengthens a lease by at most the outage and one election timeout") {
    lease_cluster c;
    const u64 first = c.start_and_elect();
    const instant sent = c.now;
    REQUIRE(c.send(grant{"a", seconds(20)}));
    c.run(seconds(15));
    c.crash(first);
    const instant crashed = c.now;
    c.elect();
    const duration outage = c.now - crashed;
    c.time_to_expiry();
    CHECK(c.now - sent >= seconds(20));
    CHECK(c.now - sent <=
          seconds(20) + outage + c.options().election_timeout_max + milliseconds(10));
    REQUIRE(c.start(first));
    c.check_replicas_agree();
}

TEST_CASE("the clock advances although leadership changes more often than the election timeout") {
    lease_cluster c;
    c.start_and_elect();
    REQUIRE(c.send(grant{"a", seconds(3)}));
    for (int round = 0; round < 40 && c.table(1).expired.empty(); ++round) {
        asked<leadership_transfer> transfer;
        c.node(c.elect()).transfer(transfer);
        REQUIRE(c.run_until([&] { return transfer.done(); }));
        c.run(c.options().heartbeat_interval * 3);
    }
    CHECK(c.table(1).expired.size() == 1);
}

TEST_CASE("the clock survives a snapshot install and a restart of all nodes") {
    lease_cluster c;
    const u64 leader = c.start_and_elect(), lagging = c.follower();
    c.crash(lagging);
    REQUIRE(c.send(grant{"a", seconds(60)}));
    c.run(seconds(40));
    for (int i = 0; i < 2; ++i) {
        for (int j = 0; j < 20; ++j) REQUIRE(c.send(count{}));
        c.save(leader);
    }
    REQUIRE(c.start(lagging));
    REQUIRE(c.run_until([&] { return c.status(lagging).snapshots_installed == 1; }));
    const instant before = *c.send(grant{"b", minutes(10)});
    c.start_all();
    c.elect();
    CHECK(*c.send(grant{"c", minutes(10)}) >= before);
    const duration rest = c.time_to_expiry();
    CHECK(rest > seconds(15));
    CHECK(rest < seconds(25));
    c.check_replicas_agree();
}

TEST_CASE("replace_state keeps the remaining time of a lease, and needs timers to be enabled") {
    lease_cluster source;
    const u64 saver = source.start_and_elect();
    REQUIRE(source.send(grant{"a", seconds(30)}));
    const snapshot_id saved = source.save(saver);

    for (const bool enabled : {true, false}) {
        lease_cluster c;
        c.at(3).heard.announces_version_1 = !enabled;
        c.at(3).options.priority = 0;
        c.start_all();
        const u64 leader = c.elect();
        c.run(seconds(60));
        auto reader = source.at(saver).shelf.open(saved);
        REQUIRE(reader);
        asked<operation> replaced;
        c.node(leader).replace_state(*reader, replaced);
        REQUIRE(c.run_until([&] { return replaced.done(); }));
        CHECK(replaced.how.code == (enabled ? errc::ok : errc::incompatible));
        if (enabled) CHECK(c.time_to_expiry() >= milliseconds(29'900));
    }
}

TEST_CASE("a leader with a full disk transfers leadership, so that the timer fires") {
    lease_cluster c;
    const u64 first = c.start_and_elect();
    REQUIRE(c.send(grant{"a", seconds(3)}));
    c.at(first).disk.full = true;
    CHECK(c.time_to_expiry() < seconds(30));
    CHECK(c.leader() != first);
}

TEST_CASE("timers and newer commands wait until every member supports them") {
    lease_cluster c;
    c.at(3).heard.announces_version_1 = true;
    c.at(3).options.priority = 0;
    c.start_all();
    const u64 leader = c.elect();
    REQUIRE(leader != 3);
    c.run(seconds(5));
    CHECK(*c.send(grant{"a", seconds(1)}) == instant{});
    const index_t last = c.status(leader).last;

    const error new_command = c.send(count{}).why();
    CHECK(new_command.code == errc::incompatible);
    CHECK(to_string(new_command).find("command version 1") != std::string::npos);
    CHECK(c.send(grant{"b", seconds(1), "note"}).why().detail == 2);
    c.run(seconds(10));
    CHECK(c.status(leader).last == last);
    CHECK(c.table(leader).expired.empty());

    c.at(3).heard.announces_version_1 = false;
    REQUIRE(c.start(3));
    CHECK(c.time_to_expiry() >= seconds(1));
    CHECK(*c.send(count{}) == 0);
    CHECK(c.send(grant{"b", seconds(1), "note"}));
}

TEST_CASE("the first request of a new cluster waits for its command version and its timers") {
    lease_cluster c;
    c.start_all();
    std::deque<typed_request> requests;
    for (u64 id = 1; id <= 3; ++id) {
        requests.emplace_back(typed::encode<leases>(grant{"a", seconds(1), "note"}));
        requests.back().waits_for_leader = true;
        c.node(id).propose(requests.back());
    }
    const u64 leader = c.elect();
    REQUIRE(c.run_until([&] { return requests[leader - 1].done(); }));
    CHECK(requests[leader - 1].ok());
    CHECK(c.time_to_expiry() <= milliseconds(1005));
}

TEST_CASE("the leader keeps undecodable commands out of the log, even forwarded ones") {
    lease_cluster c;
    const u64 leader = c.start_and_elect();
    const index_t last = c.status(leader).last;
    const std::string valid = typed::encode<leases>(grant{"a", seconds(1)});
    for (const std::string& bytes :
         {std::string(), std::string("text"), valid + '\0', valid.substr(0, 4)}) {
        typed_request direct(bytes);
        CHECK(c.execute(direct).code == errc::incompatible);
        typed_request forwarded(bytes);
        c.node(c.follower()).propose_once(forwarded);
        REQUIRE(c.run_until([&] { return forwarded.done(); }));
        CHECK(forwarded.how.code == errc::incompatible);
    }
    CHECK(c.status(leader).last == last);
}

TEST_CASE("an undecodable command in a burst fails alone") {
    lease_cluster c;
    const u64 leader = c.start_and_elect();
    std::deque<typed_request> requests;
    const std::string valid = typed::encode<leases>(count{});
    for (std::size_t place = 0; place < 40; ++place)
        c.node(leader).propose(requests.emplace_back(place == 30 ? "text" : valid));
    REQUIRE(c.run_until([&] { return requests.back().done(); }));
    for (std::size_t place = 0; place < 40; ++place)
        CHECK(requests[place].how.code == (place == 30 ? errc::incompatible : errc::ok));
}

TEST_CASE("a restarted leader holds typed commands until it has applied its log or is deposed") {
    for (const bool deposed : {false, true}) {
        CAPTURE(deposed);
        lease_cluster c;
        const u64 first = c.start_and_elect();
        REQUIRE(c.send(grant{"a", minutes(10)}));
        // The restarted nodes do not know that the last entry is committed.
        const index_t stored = c.status(first).last;
        c.start_all();
        u64 elected = 0;
        // Stop directly after the election, before a follower can acknowledge an entry.
        for (u64 step = 0; elected == 0 && step < 30'000; ++step) {
            const u64 id = 1 + step % 3;
            c.now = c.now + milliseconds(1);
            (void)c.node(id).poll(c.now);
            if (c.status(id).role == role_kind::leader) elected = id;
        }
        REQUIRE(elected != 0);
        REQUIRE(c.status(elected).applied < stored);
        if (deposed) c.cut_off(elected);

        typed_request held(typed::encode<leases>(grant{"b", minutes(10)}));
        asked<operation> direct, cancelled;
        c.node(elected).propose(held);
        c.node(elected).propose(as_bytes(typed::encode<leases>(grant{"c", minutes(10)})), direct);
        c.node(elected).propose(held.command, cancelled);
        c.node(elected).cancel(cancelled);
        (void)c.node(elected).poll(c.now);
        CHECK(cancelled.done());
        REQUIRE(c.run_until([&] { return held.done() && direct.done(); }));
        CHECK(held.how.code == (deposed ? errc::not_leader : errc::ok));
        CHECK(direct.how.code == held.how.code);
    }
}
