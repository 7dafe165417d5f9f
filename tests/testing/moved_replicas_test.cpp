// Tests what a host learns about a replica that has moved away, and where leaders settle.

#include <doctest/doctest.h>

#include <map>
#include <vector>

#include <raftkit/testing/sim/hosts.hpp>

namespace moved_replicas_test {

using namespace raftkit;
using namespace raftkit::testing;

// One group on the hosts 1 to 3, which host 2 leads. Host 4 is empty.
struct four_hosts : host_cluster {
    four_hosts() : host_cluster(make_plan(), std::vector<host_action>()), group(*groups().front()) {
        start();
        run_for(seconds(20));
        REQUIRE(group.seat({2}).leads());
    }
    static hosts_plan make_plan() {
        hosts_plan made = calm_hosts(4, 1);
        made.groups[0].founders = {1, 2, 3};
        made.groups[0].opens_spares = false;
        return made;
    }

    // Advances in small steps, so that the test can act between two messages.
    void await(const auto& holds) {
        for (int step = 0; step < 200'000 && !holds(); ++step) run_for(microseconds(100));
        REQUIRE(failure() == "");
        REQUIRE(holds());
    }
    bool lists(u64 at, u64 id) { return group.seat({at}).node().members()->find({id}) != nullptr; }
    node_status status(u64 id) { return group.seat({id}).node().status(); }
    // Returns when the leader has appended the final configuration.
    void move_from(u64 id) {
        group.move_replica({id}, 1, seconds(30));
        await([&] { return !lists(2, id); });
    }

    hosted_group& group;
};

TEST_CASE("a moved replica learns of its removal, and can be added again") {
    for (const bool was_down : {true, false}) {
        CAPTURE(was_down);
        four_hosts hosts;
        if (was_down) hosts.host({1}).kill(death::power, seconds(10));
        hosts.move_from(1);
        hosts.run_for(seconds(15));
        CHECK(hosts.lists(1, 1) == was_down);
        CHECK(hosts.status(1).removed);
        CHECK(hosts.status(1).readiness == node_readiness::state::not_member);

        hosts.group.move_replica({4}, 1, seconds(30));
        hosts.run_for(seconds(5));
        CHECK_FALSE(hosts.status(1).removed);
        CHECK(hosts.status(1).ready());
    }
}

TEST_CASE("a member that cannot hear its leader is not reported as removed") {
    four_hosts hosts;
    hosts.net().cut({2}, {1});
    hosts.run_for(seconds(20));
    CHECK_FALSE(hosts.status(1).removed);
    CHECK(hosts.status(1).readiness == node_readiness::state::no_leader);
}

TEST_CASE("a removal is not confirmed until it is committed") {
    four_hosts hosts;
    hosts.net().cut({2}, {1});
    hosts.move_from(1);
    for (const u64 id : {3U, 4U}) hosts.host({id}).hang_disk(seconds(10));
    hosts.run_for(seconds(9));
    REQUIRE_FALSE(hosts.lists(3, 1));
    REQUIRE(hosts.status(3).commit < hosts.group.seat({3}).node().members()->index);
    CHECK_FALSE(hosts.status(1).removed);
    hosts.await([&] { return hosts.status(1).removed; });
}

TEST_CASE("the leader's last messages to a removed replica do not make its group wanted") {
    four_hosts hosts;
    sim_replica& former = hosts.group.seat({1});
    former.close({}, minutes(10));
    hosts.move_from(1);
    former.lose();
    former.renew(false, start_rule::all);
    hosts.run_for(seconds(9));  // After ten seconds, leadership moves to a higher priority.
    CHECK_FALSE(former.up());

    hosts.move_from(4);
    CHECK(former.up());
}

TEST_CASE("six hosts with round-robin placement lead equal shares") {
    hosts_plan plan = calm_hosts(6, 36);
    for (group_plan& each : plan.groups) {
        each.opens_spares = false;
        std::erase_if(each.founders, [&](u64 id) { return (id + 35 - each.id) % 6 >= 3; });
    }
    host_cluster hosts(plan, std::vector<host_action>());
    hosts.start();
    hosts.run_for(seconds(20));
    REQUIRE(hosts.failure() == "");
    for (u64 id = 1; id <= 6; ++id) CHECK(hosts.host({id}).running().groups.counts().leading == 6);
}

// Hosts of version 0.3 order the voters differently, so a mixed group can have any priorities.
TEST_CASE("leadership settles although the hosts disagree about the order of the voters") {
    hosts_plan plan = calm_hosts(3, 27);
    plan.spread_leaders = false;
    host_cluster hosts(plan, std::vector<host_action>());
    hosts.start();
    hosts.run_for(seconds(5));
    for (const auto& group : hosts.groups()) {
        for (u64 id = 1, digits = group->id(); id <= 3; ++id, digits /= 3) {
            node_options options = group->seat({id}).node().options();
            options.priority = static_cast<u32>(98 + digits % 3);
            REQUIRE(group->seat({id}).node().reconfigure(options));
        }
    }
    const auto terms_after = [&](duration time) {
        hosts.run_for(time);
        std::map<u64, term_t> terms;
        for (const auto& group : hosts.groups()) terms[group->id()] = group->seat({1}).term();
        return terms;
    };
    const auto settled = terms_after(seconds(15));
    CHECK(terms_after(seconds(90)) == settled);
}

}  // namespace moved_replicas_test
