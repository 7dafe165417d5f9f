// Tests the readiness rules on synthetic observations. e2e/readiness.py tests them on real nodes.

#include <raftkit/node/readiness.hpp>

#include <doctest/doctest.h>

#include <raftkit/node/detail/health/verdict.hpp>

using namespace raftkit;
using raftkit::detail::membership_state;
using raftkit::node_readiness::state;

namespace {

// A serving voter that is in contact with its leader.
struct follower {
    raftkit::detail::readiness_tracker tracker;
    raftkit::detail::readiness_facts facts{.by_phase = state::ready,
                                           .membership = membership_state::settled,
                                           .has_leader = true,
                                           .had_leader_recently = true,
                                           .leader_commit = {},
                                           .applied = {},
                                           .applied_in_term = true};
    instant now{};

    state update_after(duration passed, u64 leader_commit, u64 applied) {
        now = now + passed;
        facts.leader_commit = {leader_commit};
        facts.applied = {applied};
        return tracker.update(now, facts);
    }
    state update_now() { return tracker.update(now, facts); }

    // The leader commits a million entries a second, and each is applied `lag` seconds later.
    state after_second_with_lag(u64 lag) {
        const u64 second = 1000 + static_cast<u64>(now.ns) / 1'000'000'000;
        return update_after(seconds(1), second * 1'000'000, (second - lag) * 1'000'000);
    }
    int seconds_ready_in_a_minute(u64 lag) {
        int count = 0;
        for (int second = 0; second < 60; ++second)
            count += after_second_with_lag(lag) == state::ready ? 1 : 0;
        return count;
    }
};

follower ready_follower() {
    follower made;
    REQUIRE(made.update_after(seconds(1), 10, 10) == state::ready);
    return made;
}

// Node 1 votes, and node 2 has the given roles.
configuration with_node_2(member_role role, member_role old_role = member_role::none) {
    configuration made;
    made.joint = old_role != member_role::none;
    made.members.push_back({{1}, member_role::voter, member_role::voter, 0, {}});
    made.members.push_back({{2}, role, old_role, 0, {}});
    return made;
}

}  // namespace

TEST_CASE("a node is ready once it has applied the commit index that it first learned") {
    follower node;
    CHECK(node.update_after(seconds(1), 100, 0) == state::catching_up);
    CHECK(node.update_after(seconds(1), 200, 99) == state::catching_up);
    CHECK(node.update_after(seconds(1), 300, 100) == state::ready);
}

TEST_CASE("the commit index of a leader that has committed nothing in its term does not count") {
    follower node;
    node.facts.applied_in_term = false;
    CHECK(node.update_after(seconds(1), 10, 10) == state::catching_up);
    node.facts.applied_in_term = true;
    CHECK(node.update_after(seconds(1), 90, 90) == state::ready);
}

TEST_CASE("after a long catch-up a node must also apply what was committed meanwhile") {
    follower node;
    CHECK(node.update_after(seconds(1), 100, 0) == state::catching_up);
    CHECK(node.update_after(seconds(60), 5000, 100) == state::catching_up);
    CHECK(node.update_after(seconds(1), 5100, 5000) == state::ready);
}

TEST_CASE("a lag between the two bounds changes readiness in neither direction") {
    CHECK(ready_follower().seconds_ready_in_a_minute(7) == 60);
    CHECK(follower().seconds_ready_in_a_minute(7) == 0);
}

TEST_CASE("a node that stops applying is no longer ready after the lag bound") {
    follower node = ready_follower();
    CHECK(node.update_after(seconds(1), 11, 10) == state::ready);
    CHECK(node.update_after(node_readiness::lag_max, 11, 10) == state::ready);
    CHECK(node.update_after(milliseconds(1), 11, 10) == state::catching_up);
    CHECK(node.update_after(seconds(1), 11, 11) == state::ready);
}

TEST_CASE("a node whose process was suspended catches up before it is ready again") {
    CHECK(ready_follower().update_after(minutes(1), 5000, 10) == state::catching_up);
    CHECK(ready_follower().update_after(minutes(1), 10, 10) == state::ready);
}

TEST_CASE("an election does not interrupt readiness, but a longer time without a leader does") {
    follower node = ready_follower();
    node.facts.has_leader = node.facts.applied_in_term = false;
    CHECK(node.update_after(seconds(1), 10, 10) == state::ready);
    node.facts.had_leader_recently = false;
    CHECK(node.update_after(seconds(1), 10, 10) == state::no_leader);
    node.facts.has_leader = node.facts.had_leader_recently = node.facts.applied_in_term = true;
    CHECK(node.update_after(seconds(1), 5000, 10) == state::catching_up);
}

TEST_CASE("a node does not become ready during an election") {
    follower node;
    CHECK(node.update_after(seconds(1), 100, 0) == state::catching_up);
    node.facts.has_leader = false;
    CHECK(node.update_after(seconds(1), 100, 100) == state::no_leader);
}

TEST_CASE("a pending voter becomes ready only when its promotion is committed") {
    follower node;
    node.facts.membership = membership_state::pending_voter;
    CHECK(node.update_now() == state::not_voting);
    node.facts.membership = membership_state::being_promoted;
    CHECK(node.update_now() == state::not_voting);
    node.facts.membership = membership_state::settled;
    CHECK(node.update_now() == state::ready);
}

TEST_CASE("a learner that is ready stays ready while it is promoted") {
    follower node = ready_follower();
    node.facts.membership = membership_state::being_promoted;
    CHECK(node.update_now() == state::ready);
}

TEST_CASE("a node that is not serving reports its phase") {
    for (const state why : {state::starting, state::stopped, state::no_state, state::repairing}) {
        follower node = ready_follower();
        node.facts.by_phase = why;
        CHECK(node.update_now() == why);
    }
}

TEST_CASE("a joining node waits to be added, and an old configuration does not remove it") {
    follower node;
    node.facts.membership = membership_state::unconfigured;
    node.facts.has_leader = node.facts.had_leader_recently = false;
    CHECK(node.update_now() == state::not_added);
    node.facts.has_leader = node.facts.had_leader_recently = true;
    CHECK(node.update_after(seconds(1), 100, 0) == state::catching_up);
    node.facts.membership = membership_state::outside;
    CHECK(node.update_after(seconds(1), 100, 50) == state::catching_up);
    CHECK(node.update_after(seconds(1), 100, 100) == state::not_member);
}

TEST_CASE(
    "a node's membership state follows from its configurations and from whether it may vote") {
    using enum member_role;
    const auto of = [](const configuration& latest, const configuration& committed, bool may_vote) {
        return raftkit::detail::membership_state_of({2}, latest, committed, may_vote);
    };
    const configuration learns = with_node_2(learner);
    const configuration joint = with_node_2(voter, learner);
    const configuration votes = with_node_2(voter);
    configuration healing = learns;
    healing.away.push_back({{2}, voter, none, 0, {}});
    configuration without = learns;
    without.members.pop_back();

    CHECK(of({}, {}, false) == membership_state::unconfigured);
    CHECK(of(without, votes, true) == membership_state::outside);
    CHECK(of(learns, learns, false) == membership_state::settled);
    CHECK(of(healing, healing, true) == membership_state::pending_voter);
    CHECK(of(votes, votes, false) == membership_state::pending_voter);
    CHECK(of(joint, healing, true) == membership_state::being_promoted);
    CHECK(of(votes, joint, true) == membership_state::being_promoted);
    CHECK(of(votes, votes, true) == membership_state::settled);
    CHECK(of(with_node_2(voter, voter), with_node_2(voter, voter), true) ==
          membership_state::settled);
}

TEST_CASE("a stop outranks a missing state, which outranks a repair and the phase") {
    node_status status;
    status.phase = node_phase::replaying;
    CHECK(raftkit::detail::readiness_by_phase(status) == state::starting);
    status.phase = node_phase::serving;
    CHECK(raftkit::detail::readiness_by_phase(status) == state::ready);
    status.fenced = true;
    CHECK(raftkit::detail::readiness_by_phase(status) == state::repairing);
    status.needs_install = true;
    CHECK(raftkit::detail::readiness_by_phase(status) == state::no_state);
    SUBCASE("the node has stopped") { status.stopped = true; }
    SUBCASE("the node is closing") {
        raftkit::detail::assess_replica({.is_closing = true}).describe(status);
    }
    CHECK(raftkit::detail::readiness_by_phase(status) == state::stopped);
}

TEST_CASE("a leader with a backlog stays ready while it keeps applying entries") {
    follower node = ready_follower();
    node.facts.leads = true;
    CHECK(node.seconds_ready_in_a_minute(30) == 60);
    const u64 applied = node.facts.applied.value;
    CHECK(node.update_after(seconds(11), applied * 2, applied) == state::catching_up);
}
