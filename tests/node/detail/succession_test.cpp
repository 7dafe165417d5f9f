// Tests the choice of a successor for every reason and every kind of voter, without a cluster.

#include <raftkit/node/detail/succession/succession.hpp>

#include <doctest/doctest.h>

#include <string>

#include <node/support/lone_node.hpp>

using namespace lone_tests;

namespace {

using reason = core::transfer_reason;

constexpr core::about fit_voter{.speaks_max = 2}, version_0_1{};
constexpr core::about without_priority{.speaks_max = 2, .priority = 0, .dependable = true};
constexpr core::about reluctant_voter{.speaks_max = 2, .priority = 0};
constexpr core::about busy_voter{
    .speaks_max = 2, .priority = 0, .dependable = true, .has_backlog = true};
constexpr core::about stalled_voter{.speaks_max = 2, .priority = 0, .stalled = true};
constexpr core::about witness_voter{
    .speaks_max = 2, .traits = detail::witness_traits, .priority = 0};

struct choosing_leader : lone_node {
    choosing_leader(const core::about& second, const core::about& third) {
        become_leader();
        announced.heard({2}, second, now, nullptr);
        announced.heard({3}, third, now, nullptr);
        core->programs_are(announced);
    }
    core::peer_programs announced;
};

}  // namespace

TEST_CASE("each reason chooses the fittest voter, and accepts only voters that would help") {
    // The voters are ordered from the best to the worst. A reason accepts the first few of them.
    const core::about kinds[] = {fit_voter,  without_priority, version_0_1,  reluctant_voter,
                                 busy_voter, stalled_voter,    witness_voter};
    const struct {
        reason why;
        u32 accepted;
    } table[] = {
        {reason::requested, 7},
        {reason::closing, 7},
        {reason::witness, 7},
        {reason::corrupt_state, 7},
        {reason::rejected_by_member, 7},
        {reason::slow_log, 5},
        {reason::slow_apply, 5},
        {reason::slow_network, 5},
        {reason::no_space, 5},
        {reason::priority, 3},
        {reason::slow_capture, 3},
    };
    for (u32 better = 0; better < std::size(kinds); ++better) {
        for (u32 worse = better; worse < std::size(kinds); ++worse) {
            const choosing_leader first(kinds[better], kinds[worse]),
                last(kinds[worse], kinds[better]);
            for (const auto& row : table) {
                INFO(std::string(name_of(row.why)), " ", better, " ", worse);
                const bool accepts = better < row.accepted;
                CHECK(first.succession.choose(row.why).id.value == (accepts ? 2 : 0));
                if (worse != better)
                    CHECK(last.succession.choose(row.why).id.value == (accepts ? 3 : 0));
            }
        }
    }
}

TEST_CASE("of two voters with a backlog, the one without another obstacle is chosen") {
    const choosing_leader leader({.speaks_max = 2, .priority = 0, .has_backlog = true}, busy_voter);
    CHECK(leader.succession.choose(reason::slow_apply).id.value == 3);
}

TEST_CASE("a fit voter that has missed a message gets one attempt before a voter with a backlog") {
    choosing_leader leader(busy_voter, fit_voter);
    REQUIRE(leader.core->propose(entry_kind::command, as_bytes("command")));
    leader.run_effects();
    append_reply stored;
    stored.term = leader.core->term();
    append_reply rejected = stored;
    stored.match = rejected.rejected = leader.core->status().last;
    leader.receive(2, stored);
    REQUIRE(leader.core->commit() == stored.match);
    CHECK(leader.succession.choose(reason::requested).id.value == 3);
    leader.receive(3, rejected);
    REQUIRE(leader.succession.transfer(reason::requested));
    CHECK(leader.core->status().transfer_target.value == 3);
    CHECK(leader.succession.choose(reason::requested).id.value == 2);
}

TEST_CASE("a fit voter with a shorter log is preferred to a witness, and the reason is reported") {
    choosing_leader leader(witness_voter, fit_voter);
    REQUIRE(leader.core->propose(entry_kind::command, as_bytes("command")));
    leader.run_effects();
    append_reply stored;
    stored.term = leader.core->term();
    stored.match = leader.core->status().last;
    leader.receive(2, stored);
    core::transfer_begun expected{reason::closing, {3}};
    SUBCASE("a transfer waits for the voter") {
        REQUIRE(leader.succession.transfer(reason::closing));
    }
    SUBCASE("after stepping down, only the longest log can win") {
        expected = {reason::slow_log, {2}};
        leader.succession.step_down_for(reason::slow_log,
                                        leader.succession.choose(reason::slow_log));
    }
    const core::transfer_begun reported = leader.succession.take_event().value();
    CHECK(reported.reason == expected.reason);
    CHECK(reported.to == expected.to);
    CHECK_FALSE(leader.succession.take_event());
}

TEST_CASE("if all voters have just been disconnected, a transfer still avoids the witness") {
    choosing_leader leader(witness_voter, fit_voter);
    leader.core->peer_changed({2}, false);
    leader.core->peer_changed({3}, false);
    REQUIRE_FALSE(leader.succession.choose(reason::requested).id);
    REQUIRE(leader.succession.transfer(reason::requested));
    CHECK(leader.succession.take_event().value().to == node_id{3});
}

TEST_CASE("a backlog delays the first campaign by one timeout, and withholds no vote") {
    lone_node node;
    node.core->advance(node.now);
    const instant usual = node.core->deadline();
    node.core->delay_campaign(true);
    REQUIRE(node.core->deadline() == usual + node.options.election_timeout_max);
    SUBCASE("the campaign") {
        node.pass(node.core->deadline() - node.now);
        CHECK(node.core->status().elections == 1);
        CHECK(node.core->deadline() <= node.now + node.options.election_timeout_max);
    }
    SUBCASE("the vote") {
        vote_request request;
        request.term = {1};
        node.receive(2, request);
        CHECK(node.core->status().voted_for == node_id{2});
    }
}
