// Runs the plans of add-host and drain against a model of the groups' memberships.

#include <raftctl/placement.hpp>

#include <doctest/doctest.h>

#include <algorithm>

#include <raftkit/base/prng.hpp>

namespace placement_tests {

using namespace raftctl;
using raftkit::u64;
using kind = move_step::kind;

std::string address_of(u64 id) { return "host" + std::to_string(id) + ":1"; }

member_view member_on(u64 id, bool voter) {
    member_view made;
    made.id = id;
    made.address = address_of(id);
    made.voter = voter;
    made.responsive = true;
    made.mode = "replicating";
    return made;
}

// Starts with every group on each of the hosts 1 to `hosts`.
struct model : deployment {
    model(u64 hosts, u64 count, u64 seed = 0) : random(seed) {
        for (u64 id = 1; id <= hosts; ++id) reached.insert(id);
        for (u64 id = 1; id <= count; ++id) {
            group_view& group = groups[id];
            group.group = id;
            group.leads = true;
            group.leader = 1 + id % hosts;
            for (const u64 host : reached) group.members.push_back(member_on(host, true));
        }
    }

    void kill(u64 host) {
        reached.erase(host);
        for (auto& [id, group] : groups) {
            if (group.leader == host) group.leader = voters_after({id, host}, group).front();
            for (member_view& each : group.members) each.responsive &= each.id != host;
        }
    }

    void perform(const replica_move& move, const move_step& step) {
        group_view& group = groups.at(move.group);
        REQUIRE(step.what != kind::wait);
        if (step.what == kind::add) {
            REQUIRE(reached.contains(step.id));
            REQUIRE(move.address == address_of(step.id));
            group.members.push_back(member_on(step.id, false));
            ++copies;
        }
        if (step.what == kind::transfer) group.leader = step.id;
        if (step.what == kind::promote || step.what == kind::replace) {
            for (member_view& each : group.members) each.voter |= each.id == move.to;
        }
        if (step.what == kind::remove || step.what == kind::replace)
            std::erase_if(group.members, [&](const auto& each) { return each.id == step.id; });
        const member_view* leader = group.find(group.leader);
        REQUIRE((leader != nullptr && leader->voter && leader->responsive));
    }

    // Abandons moves and plans at random steps, as an interrupted command does.
    void complete(const auto& make_plan) {
        for (int round = 0; round < 1000; ++round) {
            const placement_plan plan = make_plan();
            REQUIRE(plan.obstacles.empty());
            if (plan.moves.empty()) return;
            for (const replica_move& move : plan.moves) {
                if (random.below(50) == 0) break;
                while (random.below(30) != 0) {
                    const move_step step = next_step(move, groups.at(move.group), true);
                    if (step.what == kind::done) break;
                    perform(move, step);
                }
            }
        }
        FAIL("the plans do not end");
    }
    void add(u64 host) {
        reached.insert(host);
        own_addresses[host] = address_of(host);
        complete([&] { return plan_addition(*this, host, address_of(host)); });
    }
    void drain(u64 host, bool may_shrink = false) {
        complete([&] { return plan_drain(*this, host, may_shrink); });
        CHECK(replicas_on(host) == 0);
        reached.erase(host);
    }

    u64 replicas_on(u64 host) const {
        u64 count = 0;
        for (const auto& each : groups) count += each.second.find(host) != nullptr;
        return count;
    }
    void check_even(u64 voters) const {
        std::map<u64, u64> led;
        for (const auto& [id, group] : groups) {
            const std::vector<u64> order = voters_after({}, group);
            REQUIRE(group.members.size() == voters);
            REQUIRE(order.size() == voters);
            ++led[order.front()];
        }
        const auto check_share = [&](u64 count, u64 total) {
            const u64 share = total / reached.size(), slack = std::max<u64>(share / 8, 3);
            CHECK(count <= share + slack);
            CHECK(count + slack >= share);
        };
        for (const u64 host : reached) {
            check_share(replicas_on(host), groups.size() * voters);
            check_share(led[host], groups.size());
        }
    }

    raftkit::prng random;
    u64 copies = 0;
};

TEST_CASE("interrupted additions and drains end with even shares, and copy each replica once") {
    for (u64 seed = 0; seed < 16; ++seed) {
        CAPTURE(seed);
        const u64 voters = seed % 4 == 3 ? 5 : 3;
        model hosts(voters, seed == 0 ? 300 : seed * 7, seed);
        for (u64 id = voters + 1; id <= voters + 3 + seed % 3; ++id) {
            hosts.add(id);
            CHECK(std::exchange(hosts.copies, 0) == hosts.replicas_on(id));
            hosts.check_even(voters);
        }
        const u64 leaving = 1 + hosts.random.below(hosts.reached.size());
        const u64 stored = hosts.replicas_on(leaving);
        if (seed % 2 == 1) hosts.kill(leaving);
        hosts.drain(leaving);
        CHECK(hosts.copies == stored);
        hosts.check_even(voters);
    }
}

TEST_CASE("a dead host out of three is replaced by an addition and a drain") {
    model hosts(3, 30);
    hosts.kill(2);
    CHECK(plan_drain(hosts, 2, false).obstacles.size() == 30);
    hosts.add(4);
    hosts.drain(2);
    hosts.check_even(3);
}

TEST_CASE("an addition and a drain replace any host, even if there are few groups") {
    for (u64 count = 1; count <= 3; ++count) {
        for (u64 leaving = 1; leaving <= 3; ++leaving) {
            for (const bool is_dead : {false, true}) {
                model hosts(3, count);
                if (is_dead) hosts.kill(leaving);
                hosts.add(4);
                hosts.drain(leaving);
                CHECK(hosts.replicas_on(4) == count);
            }
        }
    }
}

TEST_CASE("a drain skips an empty host if add-host could fill it, or if the group may shrink") {
    for (const u64 count : {1U, 2U}) {
        model hosts(3, count);
        hosts.reached.insert(4);
        hosts.own_addresses[4] = address_of(4);
        CHECK(plan_drain(hosts, 1, false).moves.empty() == (count == 2));
        hosts.drain(1, true);
        CHECK(hosts.replicas_on(4) == 0);
    }
}

TEST_CASE("a drain uses the own address of a host that a restored group lists without one") {
    model hosts(3, 2);
    hosts.reached.insert(4);
    hosts.own_addresses[4] = address_of(4);
    group_view& restored = hosts.groups.at(2);
    restored.members = {member_on(4, true)};
    restored.members.front().address.clear();
    const placement_plan plan = plan_drain(hosts, 1, false);
    REQUIRE(plan.moves.size() == 1);
    CHECK(plan.moves.front().address == address_of(4));
}

TEST_CASE("a drain does not guess which of two empty hosts is the new one") {
    model hosts(3, 1);
    hosts.add(4);
    hosts.add(5);
    CHECK(plan_drain(hosts, 1, false).obstacles.contains(1));
}

TEST_CASE("a drain does not recommend an add-host that would move nothing") {
    model hosts(3, 1);
    hosts.reached.insert(4);  // This host reports a wildcard address.
    const std::string advice = plan_drain(hosts, 1, false).obstacles.at(1);
    CHECK(advice.find("add-host") == std::string::npos);
    CHECK(advice.find("replace") != std::string::npos);
}

TEST_CASE("hosts that store every group join and leave every group, down to three voters") {
    model hosts(3, 12);
    hosts.stores_every_group = true;
    hosts.add(4);
    hosts.check_even(4);
    hosts.drain(1);
    hosts.check_even(3);
    CHECK(plan_drain(hosts, 2, false).obstacles.size() == 12);
    hosts.drain(2, true);
    hosts.check_even(2);
}

TEST_CASE("nothing moves while a running host has no endpoint") {
    model hosts(3, 12);
    hosts.add(4);
    hosts.reached.erase(2);
    for (const placement_plan& plan :
         {plan_drain(hosts, 1, true), plan_addition(hosts, 5, "a:1")}) {
        CHECK(plan.moves.empty());
        CHECK(plan.obstacles.size() == hosts.replicas_on(2));
    }
}

TEST_CASE("a drain is not complete while a group has no leader or its change is uncommitted") {
    model hosts(3, 3);
    hosts.groups[1].leads = false;
    hosts.groups[2].changing = true;
    const placement_plan plan = plan_drain(hosts, 4, false);
    REQUIRE(plan.moves.size() == 2);
    for (const replica_move& move : plan.moves)
        CHECK(next_step(move, hosts.groups[move.group], true).what == kind::wait);
}

TEST_CASE("a learner replaces a voter only if it is current and has no place of its own") {
    model hosts(3, 1);
    hosts.reached.insert(4);
    member_view& learner = hosts.groups[1].members.emplace_back(member_on(4, false));
    const auto step = [&] { return next_step({1, 1, 4, address_of(4)}, hosts.groups[1], true); };
    CHECK(step().what == kind::replace);
    learner.mode = "snapshotting";
    CHECK(step().what == kind::wait);
    learner.responsive = false;
    learner.address = "mistyped:1";
    CHECK((step().what == kind::remove && step().id == 4));
    learner.address = address_of(4);
    learner.wiped = true;
    CHECK((step().what == kind::remove && step().id == 4));
    hosts.groups[1].pending_voters = {4};
    CHECK(plan_addition(hosts, 4, address_of(4)).moves.empty());
    CHECK(plan_drain(hosts, 1, false).moves.empty());
}

TEST_CASE("a drained leader transfers to a fit voter, or else chooses its own successor") {
    model hosts(3, 1);
    group_view& group = hosts.groups[1];
    const auto step = [&] { return next_step({1, group.leader}, group, true); };
    group.members[0].unfit = true;
    CHECK((step().what == kind::transfer && step().id == 3));
    group.members[2].unfit = true;
    CHECK((step().what == kind::transfer && step().id == 0));
}

}  // namespace placement_tests
