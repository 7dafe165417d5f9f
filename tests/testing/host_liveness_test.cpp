// Tests that the requests of a hosted group complete although one replica is in trouble.

#include <doctest/doctest.h>

#include <vector>

#include <raftkit/testing/sim/hosts.hpp>

namespace host_liveness_test {

using namespace raftkit;
using namespace raftkit::testing;

// Starts the hosts, and waits until the last group is idle under its preferred leader.
struct scenario : host_cluster {
    explicit scenario(const hosts_plan& plan)
        : host_cluster(plan, std::vector<host_action>()), group(*groups().back()) {
        start();
        REQUIRE(within(seconds(60), [this] {
            return group.is_idle() && group.reported_leader()->node().options().priority == 100;
        }));
        first_leader = group.reported_leader()->id();
    }

    bool within(duration timeout, const auto& holds) {
        const bool held = run_until_all(timeout, [&](hosted_group&) { return holds(); });
        REQUIRE(failure() == "");
        return held;
    }
    bool has_new_leader() const {
        return group.reported_leader() != nullptr && group.reported_leader()->id() != first_leader;
    }
    u64 writes() const { return group.state().clients.writes; }

    hosted_group& group;
    node_id first_leader;
};

TEST_CASE("a follower requests the entries that its budget rejected as soon as it has compacted") {
    hosts_plan plan = calm_hosts(2, 2);
    plan.log.live_bytes_max = 32U << 10;
    plan.groups[0].founders = {2};
    scenario hosts(plan);
    REQUIRE(hosts.first_leader == node_id{1});
    // A closed group cannot compact, so it keeps host 2 above twice the budget.
    for (int count = 0; count < 10; ++count) hosts.groups()[0]->probe(8000);
    hosts.groups()[0]->seat({2}).close({}, minutes(10));
    hosts.run_for(seconds(1));

    for (int count = 0; count < 20; ++count) {
        hosts.group.probe(17'000);  // Each write exceeds the group's share.
        hosts.run_for(milliseconds(30));
        CHECK_FALSE(hosts.group.has_pending_requests());
    }

    CHECK(hosts.host({2}).running().log.counters().budget_rejections >= 10);
    CHECK(hosts.writes() >= 15);  // The leader's own budget rejects some.
}

TEST_CASE("a leader with a full disk gives way although membership changes are retried on it") {
    scenario hosts(calm_hosts(3, 1));
    hosts.host(hosts.first_leader).keep_disk_full();
    for (const u32 bytes : {20'000U, 1000U, 0U}) {
        for (u64 before = ~u64{0}; std::exchange(before, hosts.writes()) != hosts.writes();) {
            hosts.group.probe(bytes);
            hosts.run_for(milliseconds(8));
        }
    }
    REQUIRE_FALSE(hosts.has_new_leader());

    CHECK(hosts.within(seconds(5), [&] {
        hosts.group.probe(0);
        const auto follower = static_cast<u32>(hosts.first_leader.value % 3);
        hosts.group.perform(fault::change{.asked = {0, true}, .who = follower});
        return hosts.has_new_leader();
    }));
}

TEST_CASE("a snapshot of a later term completes a former leader's proposals beyond its index") {
    hosts_plan plan = calm_hosts(3, 1);
    plan.log.live_bytes_max = 16U << 10;
    scenario hosts(plan);
    sim_replica& former = hosts.group.seat(hosts.first_leader);
    node_options modest = former.node().options();
    modest.priority = 1;  // A transfer back would append an entry.
    REQUIRE(former.node().reconfigure(modest));
    hosts.net().partition({{1}, {2}, {3}}, {hosts.first_leader});
    for (int count = 0; count < 10; ++count) hosts.group.probe(0);
    REQUIRE(hosts.within(seconds(10), [&] { return hosts.has_new_leader(); }));
    hosts.run_for(seconds(10));
    hosts.group.probe(20'000);  // The log exceeds the budget, and is compacted.
    hosts.run_for(seconds(3));
    REQUIRE(former.node().status().operations == 10);

    hosts.net().join_all();

    REQUIRE(hosts.within(seconds(5), [&] { return former.installs() == 1; }));
    hosts.run_for(milliseconds(100));
    CHECK(former.node().status().last < former.node().status().first);
    CHECK(former.node().status().operations == 0);
}

}  // namespace host_liveness_test
