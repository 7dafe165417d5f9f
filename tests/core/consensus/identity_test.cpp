// The rules of member identity (node/README.md), one message at a time. The node under test is 1.

#include <doctest/doctest.h>

#include <support/lone_core.hpp>

using namespace lone_tests;
using core::verdict;

namespace {

constexpr u64 original(u64 id) { return id << 16; }
constexpr u64 replacement(u64 id) { return (id + 100) << 16; }

configuration voters_with_incarnations(u64 count) {
    configuration members = voters(count);
    for (member& each : members.members) each.incarnation = original(each.id.value);
    members.index = {1};
    return members;
}

// Returns the recovered state of a founder (a member from the cluster's first start) whose log
// holds one committed entry, the configuration `members`.
core::recovered founder_with(const configuration& members) {
    core::recovered found = joined(3);
    found.hard = {{1}, {}, {1}};
    found.last = {{1}, {1}};
    found.term_runs = {found.last};
    found.members = {members};
    return found;
}

core::recovered empty_log_with_voters(u64 count) {
    core::recovered found;
    found.base.members = voters(count);
    return found;
}

std::vector<verdict> verdicts_for(lone& asked, u64 from, u64 incarnation) {
    asked.sent.clear();
    asked.hear(from, introduce{}, incarnation);
    std::vector<verdict> all;
    for (const envelope& each : asked.sent) {
        const auto* answer = std::get_if<introduce>(&each.body);
        const auto outcome =
            answer != nullptr ? core::verdict_of(*answer, incarnation) : std::nullopt;
        if (outcome) all.push_back(*outcome);
    }
    return all;
}

void declare_replacement(lone& listener, u64 id) {
    listener.hear(id, core::answer_introduction(original(1), verdict::sender_was_added, {}),
                  replacement(id));
}

bool campaigns(lone& idle) {
    for (i64 second = 0; second < 10; ++second) {
        idle.node.advance(instant{} + seconds(second));
        idle.turn();
    }
    return idle.node.status().elections != 0;
}

}  // namespace

TEST_CASE("a wiped node does not campaign under a configuration in which it was the only voter") {
    core::recovered found = founder_with(voters_with_incarnations(1));
    found.base.members = {};
    found.peers.newcomer = true;
    SUBCASE("after a restart") { found.peers.joined = false; }
    SUBCASE("after 0.2 has marked it as joined") { found.peers.joined = true; }
    SUBCASE("if that configuration names no directory") {
        found.peers.joined = false;
        found.members[0].members[0].incarnation = 0;
    }
    lone wiped(std::move(found), {}, replacement(1));
    CHECK_FALSE(campaigns(wiped));
    CHECK_FALSE(wiped.node.status().joined);
}

TEST_CASE("a member registers only voters, and gives other nodes the reason for the rejection") {
    configuration members = voters_with_incarnations(3);
    members.members[2].role = member_role::learner;
    lone asked(founder_with(members), {}, original(1));
    asked.node.advance({});
    CHECK(verdicts_for(asked, 2, original(2)) == std::vector{verdict::registered});
    CHECK(verdicts_for(asked, 2, replacement(2)) == std::vector{verdict::other_directory});
    CHECK(verdicts_for(asked, 3, original(3)) == std::vector{verdict::already_founded});
    CHECK(verdicts_for(asked, 4, original(4)) == std::vector{verdict::already_founded});
    CHECK(verdicts_for(asked, 4, replacement(4)) == std::vector{verdict::already_founded});
}

TEST_CASE("a node that waits to be added answers no introduction") {
    core::recovered found = empty_log_with_voters(3);
    found.peers.newcomer = true;
    lone waiting(std::move(found), {}, replacement(1));
    waiting.node.advance({});
    CHECK(verdicts_for(waiting, 2, replacement(2)).empty());
}

TEST_CASE("a would-be founder repeats its unanswered introduction when it registers a voter") {
    lone starting(empty_log_with_voters(3), {}, original(1));
    starting.node.advance({});
    starting.hear(2, core::answer_introduction(original(1), verdict::registered, {}), original(2));

    CHECK(verdicts_for(starting, 2, original(2)) == std::vector{verdict::registered});
    CHECK(starting.sent.size() == 1);

    CHECK(verdicts_for(starting, 3, original(3)) == std::vector{verdict::registered});
    REQUIRE(starting.sent.size() == 2);
    CHECK(starting.sent.back().peer == node_id{3});
    CHECK_FALSE(std::get<introduce>(starting.sent.back().body).answer);
}

TEST_CASE("0.1 and 0.2 ignore a rejection, because it does not carry their incarnation") {
    for (const verdict outcome : {verdict::already_founded, verdict::other_directory}) {
        const introduce answer = core::answer_introduction(original(2), outcome, {});
        CHECK(answer.asker != 0);
        CHECK(answer.asker != original(2));
        CHECK(core::verdict_of(answer, original(2)) == outcome);
        CHECK_FALSE(core::verdict_of(answer, replacement(2)));
    }
}

TEST_CASE("the answer to a repaired learner completes a repair in 0.2, but makes no founder") {
    configuration members = voters_with_incarnations(2);
    members.members[1] = {{2}, member_role::learner, {}, replacement(2), {}};
    lone leader(founder_with(members), {}, original(1));
    leader.win_alone();
    leader.sent.clear();
    const u64 repaired = replacement(2) + 1;
    leader.hear(2, introduce{}, repaired);
    u32 registrations_in_0_2 = 0;
    for (const envelope& each : leader.sent) {
        const auto* answer = std::get_if<introduce>(&each.body);
        if (answer == nullptr) continue;
        registrations_in_0_2 += answer->asker == repaired && answer->last ? 1 : 0;
        CHECK(core::verdict_of(*answer, repaired) != verdict::registered);
    }
    CHECK(registrations_in_0_2 == 1);
}

TEST_CASE(
    "a would-be founder drops its bootstrap configuration on learning that the cluster exists") {
    lone wiped(empty_log_with_voters(2), {}, replacement(1));
    wiped.node.advance({});
    const auto answer = [](verdict outcome) {
        return core::answer_introduction(replacement(1), outcome, {});
    };
    wiped.hear(2, answer(verdict::already_founded), original(2));
    CHECK(wiped.node.peers().newcomer);
    CHECK(wiped.node.members().members.empty());
    wiped.hear(2, answer(verdict::registered), original(2));
    CHECK_FALSE(campaigns(wiped));
}

TEST_CASE("the log position of a trusted founder's corrupt backup does not count as an entry") {
    core::recovered found = empty_log_with_voters(3);
    found.hard.term = {1};
    found.base.at = found.last = {{1}, {1}};
    found.peers.joined = true;
    found.needs_install = true;
    core::options trusted;
    trusted.first_start_trusted = true;
    const lone founder(std::move(found), trusted, original(1));
    CHECK_FALSE(founder.node.has_entries());
}

TEST_CASE("a fenced would-be founder gives up when its leader says that the cluster exists") {
    core::recovered found = empty_log_with_voters(3);
    found.hard.term = {1};
    found.fence.emplace();
    found.fence->at_damage = {1};
    const u64 repaired = original(1) + 1;
    lone late(std::move(found), {}, repaired);
    late.node.advance({});
    late.hear(2, append_of(2, {{9}, {2}}, {}, 9), original(2));
    const introduce answer = core::answer_introduction(repaired, verdict::already_founded, {2});
    late.hear(3, answer, original(3));
    CHECK_FALSE(late.node.waits_for().empty());
    late.hear(2, answer, original(2));
    CHECK(late.node.waits_for().empty());
    CHECK(late.node.status().fenced);
    CHECK_FALSE(campaigns(late));
}

TEST_CASE(
    "an imported backup does not stop a wiped node from dropping its bootstrap configuration") {
    core::recovered found = empty_log_with_voters(3);
    found.hard.term = {4};
    found.base.at = found.last = {{70}, {4}};
    found.snapshot.emplace();
    found.snapshot->id.at = found.last;
    found.restore_skipped = true;
    lone wiped(std::move(found), {}, replacement(1));
    CHECK(wiped.node.forget_first_list());
    CHECK(wiped.node.waits_for().empty());
    CHECK(wiped.node.status().last == index_t{70});
}

TEST_CASE("a voter that missed a replacement votes for it only if the candidate's log is ahead") {
    lone sleeper(founder_with(voters_with_incarnations(3)), {}, original(1));
    sleeper.node.advance({});
    declare_replacement(sleeper, 3);
    vote_request asked;
    asked.term = {2};
    asked.last = {{1}, {1}};
    sleeper.hear(3, asked, replacement(3));
    CHECK(sleeper.node.term() == term_t{1});
    asked.last = {{9}, {1}};
    sleeper.hear(3, asked, replacement(3));
    CHECK(sleeper.node.status().voted_for == node_id{3});
}

TEST_CASE("a wiped node follows a leader whose former directory is in its replayed configuration") {
    core::recovered found = founder_with(voters_with_incarnations(3));
    found.peers.newcomer = true;
    found.peers.joined = false;
    lone wiped(std::move(found), {}, replacement(1));
    wiped.node.advance({});
    wiped.hear(3, append_of(5, {{9}, {4}}, {}, 9), replacement(3));
    CHECK(wiped.node.leader() == node_id{3});
}

TEST_CASE("a follower accepts an unknown leader only while its own configuration is not current") {
    for (const u64 unknown : {3U, 7U}) {  // a replaced member, and a non-member
        CAPTURE(unknown);
        lone follower(founder_with(voters_with_incarnations(3)), {}, original(1));
        follower.node.advance({});
        follower.hear(2, append_of(1, {{1}, {1}}, {}, 1), original(2));
        REQUIRE(follower.node.membership_is_current());
        declare_replacement(follower, unknown);
        const append_request heartbeat = append_of(5, {{9}, {4}}, {}, 9);
        follower.hear(unknown, heartbeat, replacement(unknown));
        CHECK(follower.node.leader() == node_id{2});
        follower.node.date(instant{} + seconds(1));
        follower.hear(unknown, heartbeat, replacement(unknown));
        CHECK(follower.node.leader() == node_id{unknown});
    }
}

TEST_CASE("a voter that missed a replacement rejects the new member's outdated AppendEntries") {
    core::recovered found = founder_with(voters_with_incarnations(3));
    found.hard.term = {9};
    lone sleeper(std::move(found), {}, original(1));
    sleeper.node.advance({});
    declare_replacement(sleeper, 3);
    sleeper.hear(3, append_of(5, {{9}, {4}}, {}, 9), replacement(3));
    CHECK(sleeper.last_sent<append_reply>().value_or(append_reply{}).term == term_t{9});
    CHECK_FALSE(sleeper.node.leader());
}

TEST_CASE("a voter never follows a directory that has founded a cluster under a member's id") {
    lone voter(founder_with(voters_with_incarnations(3)), {}, original(1));
    voter.node.advance({});
    voter.hear(3, append_of(5, {{9}, {4}}, {}, 9), replacement(3));
    CHECK(voter.node.term() == term_t{1});
    const introduce told = voter.last_sent<introduce>().value_or(introduce{});
    CHECK(core::verdict_of(told, replacement(3)) == verdict::other_directory);
}

TEST_CASE("only a directory that a leader has added declares itself a replacement") {
    for (const bool added : {false, true}) {
        core::recovered found = founder_with(voters_with_incarnations(3));
        found.peers.newcomer = added;
        lone rejected(std::move(found), {}, original(1));
        rejected.node.advance({});
        rejected.hear(2, core::answer_introduction(original(1), verdict::other_directory, {}),
                      original(2));
        const introduce told = rejected.last_sent<introduce>().value_or(introduce{});
        CHECK((core::verdict_of(told, original(2)) == verdict::sender_was_added) == added);
    }
}

TEST_CASE("a candidate does not count the vote of another directory") {
    lone candidate(founder_with(voters_with_incarnations(3)), {}, original(1));
    REQUIRE(campaigns(candidate));
    const vote_request asked = candidate.last_sent<vote_request>().value_or(vote_request{});
    const vote_reply granted{asked.term, asked.round, asked.pre, true};
    candidate.hear(2, granted, replacement(2));
    CHECK(candidate.node.status().role == role_kind::pre_candidate);
    candidate.hear(2, granted, original(2));
    CHECK(candidate.node.status().role == role_kind::candidate);
}

TEST_CASE("two directories of one id never use the same round number for their campaigns") {
    const auto first_round = [](u64 incarnation) {
        lone candidate(joined(3), {}, incarnation);
        REQUIRE(campaigns(candidate));
        return candidate.last_sent<vote_request>().value_or(vote_request{}).round;
    };
    CHECK(first_round(u64{5} << 40) != first_round(u64{6} << 40));
}

TEST_CASE("with founds_cluster off, a node joins when it is told to or sees a founder campaign") {
    core::options on_request;
    on_request.founds_cluster = false;
    lone founder(empty_log_with_voters(2), on_request, original(1));
    founder.node.advance({});
    founder.hear(2, core::answer_introduction(original(1), verdict::registered, {}), original(2));
    CHECK_FALSE(campaigns(founder));
    CHECK(founder.node.status().awaits_founding);
    SUBCASE("it is told to found the cluster") {
        REQUIRE(founder.node.reconfigure({}));
        founder.node.advance(instant{} + seconds(11));
    }
    SUBCASE("it sees a founder campaign") {
        founder.hear(2, vote_request{{1}, {}, 1, true}, original(2));
    }
    CHECK(founder.node.status().joined);
    CHECK_FALSE(founder.node.status().awaits_founding);
}

TEST_CASE("a superseded founder steps down, and does not lead again after a restart") {
    lone founder(empty_log_with_voters(1), {}, replacement(1));
    founder.win_alone();
    founder.node.mark_superseded({2});
    CHECK_FALSE(founder.node.leads());
    core::recovered found = empty_log_with_voters(1);
    found.peers = founder.node.peers();
    lone restarted(std::move(found), {}, replacement(1));
    CHECK_FALSE(campaigns(restarted));
}
