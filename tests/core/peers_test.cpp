// Whom a node knows, what it promised them, and what waits for its disk: bounds and lifetimes.

#include <doctest/doctest.h>

#include <support/lone_core.hpp>

using namespace lone_tests;

TEST_CASE("while the disk stalls the messages that wait for it are bounded, the newest stay") {
    lone voter(joined(5));
    voter.node.advance({});
    vote_request asked;
    asked.term = {1};
    asked.round = 7;
    voter.node.receive({{3}, 0, asked});
    for (asked.round = 1; asked.round <= 1000; ++asked.round) voter.node.receive({{2}, 0, asked});
    voter.turn();  // the disk answers at last
    CHECK(voter.sent.size() <= 4 * peers_max);
    u64 newest = 0;
    bool other = false;
    for (const envelope& each : voter.sent) {
        const auto& reply = *std::get_if<vote_reply>(&each.body);
        if (each.peer == node_id{2}) newest = std::max(newest, reply.round);
        other |= each.peer == node_id{3} && reply.granted;
    }
    CHECK(newest == 1000);
    CHECK(other);  // who floods displaces his own
}

TEST_CASE("a flood of strangers leaves the members in the book, and new members a place") {
    lone voter(joined(3), {}, 1u << 16);
    voter.node.advance({});
    const introduce here;
    voter.hear(2, here, 2u << 16);
    for (u64 id = 100; id < 1100; ++id) {
        voter.hear(id, here, id << 16);
        REQUIRE(voter.node.peers().incarnations.size() <= 2 * peers_max);
    }
    voter.hear(3, here, 3u << 16);
    const peer_book& book = voter.node.peers();
    CHECK(book.find({2}) == 2u << 16);
    CHECK(book.find({3}) == 3u << 16);
    CHECK(book.find({1099}) == u64{1099} << 16);  // the oldest strangers went
    CHECK(book.find({100}) == 0);
    const u64 refused = voter.node.status().rejected;
    voter.hear(3, here, 9u << 16);  // another directory of a member
    CHECK(voter.node.status().rejected == refused + 1);
}

TEST_CASE("a leader and a candidate that was voted for are not crowded out of the book") {
    lone voter(core::recovered{}, {}, 1u << 16);  // knows no configuration yet
    voter.node.advance({});
    vote_request asked;
    asked.term = {1};
    voter.hear(50, asked, 50u << 16);
    voter.hear(60, append_of(1, {}, {}, 0), 60u << 16);
    for (u64 id = 100; id < 300; ++id) voter.hear(id, introduce{}, id << 16);
    CHECK(voter.node.peers().find({60}) == 60u << 16);
    CHECK((voter.node.status().voted_for != node_id{50} ||
           voter.node.peers().find({50}) == 50u << 16));
}

TEST_CASE("the first change names the directories of bootstrap members, later ones keep them") {
    lone leader(joined(1), {}, 1u << 16);
    leader.win_alone();
    leader.hear(9, introduce{}, 9u << 16);  // an old namesake of the member to come
    configuration next = leader.node.members();
    member learner;
    learner.id = {9};
    learner.role = member_role::learner;
    next.members.push_back(learner);
    CHECK(leader.node.change_members(leader.node.members()).why().code == errc::invalid_change);
    REQUIRE(leader.node.change_members(next));
    leader.turn();
    const configuration& named = leader.node.members();
    REQUIRE_FALSE(named.joint);
    CHECK(named.find({1})->incarnation == 1u << 16);
    CHECK(named.find({9})->incarnation == 0);
    leader.hear(9, introduce{}, 10u << 16);  // who is added is bound by what he says first
    CHECK(leader.node.peers().find({9}) == 10u << 16);
}

TEST_CASE("a learner that has just been added is not bound to an earlier directory with its id") {
    configuration with_learner = voters(2);
    with_learner.index = {5};
    with_learner.members.push_back({{3}, member_role::learner, member_role::none, 0, {}});
    core::recovered found = joined(3);
    found.hard.term = {1};
    found.peers.incarnations = {{{2}, 2u << 16}, {{3}, 3u << 16}};
    snapshot_meta snapshot;
    snapshot.id = {{{5}, {1}}, 1};
    snapshot.members = with_learner;

    std::optional<lone> voter;
    SUBCASE("after a crash between the writes of the log and of the peer book") {
        found.base = {snapshot.id.at, with_learner};
        found.last = snapshot.id.at;
        found.snapshot = snapshot;
        voter.emplace(std::move(found), core::options{}, 1u << 16).node.advance({});
    }
    SUBCASE("after a snapshot that skips the removal of the earlier directory") {
        voter.emplace(std::move(found), core::options{}, 1u << 16).node.advance({});
        snapshot_offer offer;
        offer.term = {1};
        offer.id = snapshot.id;
        voter->hear(2, offer, 2u << 16);
        REQUIRE(voter->node.snapshot_received(snapshot));
        voter->node.snapshot_filled(snapshot.id);
        voter->turn();
        voter->node.snapshot_restored(*voter->node.accepted());
    }
    voter->hear(3, introduce{}, 33u << 16);
    CHECK(voter->node.peers().find({3}) == 33u << 16);
    CHECK(voter->node.peers().find({2}) == 2u << 16);
}

TEST_CASE("a change that was made of an outdated list is refused, and changes nothing") {
    lone leader(joined(1), {}, 1u << 16);
    leader.win_alone();
    const configuration first = leader.node.members();
    for (const u64 id : {8u, 9u}) {
        configuration next = leader.node.members();
        next.members.push_back({{id}, member_role::learner, member_role::none, 0, {}});
        REQUIRE(leader.node.change_members(next));
        leader.turn();
    }
    CHECK(leader.node.change_members(first).why().code == errc::invalid_change);
    configuration second = leader.node.members();
    REQUIRE(second.index > first.index);
    configuration outdated = second;
    outdated.index = second.index.previous();
    outdated.members.pop_back();
    const error why = leader.node.change_members(outdated).why();
    CHECK(why.code == errc::invalid_change);
    CHECK(why.detail == second.index.value);
    CHECK(leader.node.members().members.size() == 3);
    second.members.pop_back();
    CHECK(leader.node.change_members(second));
}

TEST_CASE("bootstrap members that a leader heard are named by its first change") {
    lone leader(joined(2), {}, 1u << 16);
    win_with_one_vote(leader, 2u << 16);
    leader.hear_stored(2, 1, 2u << 16);
    configuration next = leader.node.members();
    next.members[1].address = "elsewhere:1";
    REQUIRE(leader.node.change_members(next));
    CHECK(leader.node.members().find({2})->incarnation == 2u << 16);
}

TEST_CASE("a member that comes back with another directory is bound to it by its configuration") {
    core::recovered found = joined(3);
    found.hard.term = {1};
    lone follower(std::move(found), {}, 1u << 16);
    follower.node.advance({});
    follower.hear(3, introduce{}, 3u << 16);
    // Removed and added again while we heard nothing: both commits arrive at once.
    const configuration two = voters(2);
    configuration again = voters(3);
    again.members[2].incarnation = 33u << 16;
    const run removed = entries_of(follower.pool, 1, 1, 1, &two);
    const run added = entries_of(follower.pool, 2, 2, 1, &again);
    follower.hear(2, append_of(1, {}, removed.view(), 0), 2u << 16);
    follower.hear(2, append_of(1, {{1}, {1}}, added.view(), 2), 2u << 16);
    CHECK(follower.node.peers().find({3}) == 0);
    follower.hear(3, introduce{}, 33u << 16);
    CHECK(follower.node.peers().find({3}) == 33u << 16);
}

TEST_CASE("who missed a removal follows the new directory that leads next") {
    core::recovered found = joined(3);
    found.hard.term = {1};
    lone follower(std::move(found), {}, 1u << 16);
    follower.node.advance({});
    follower.hear(3, introduce{}, 3u << 16);
    const configuration two = voters(2);
    configuration again = voters(3);
    again.members[2].incarnation = 33u << 16;
    const run removed = entries_of(follower.pool, 1, 1, 1, &two);
    const run added = entries_of(follower.pool, 2, 2, 1, &again);
    follower.hear(2, append_of(1, {}, removed.view(), 0), 2u << 16);
    follower.hear(2, append_of(1, {{1}, {1}}, added.view(), 1), 2u << 16);
    REQUIRE(follower.node.status().commit == index_t{1});
    follower.hear(3, append_of(2, {{2}, {1}}, {}, 2), 3u << 16);  // the old one is nobody now
    CHECK(follower.node.status().commit == index_t{1});
    follower.hear(3, append_of(2, {{2}, {1}}, {}, 2), 33u << 16);
    CHECK(follower.node.status().commit == index_t{2});
}

TEST_CASE("who forgot in a crash that a removal was committed follows the one who is back") {
    core::recovered found = joined(3);
    found.hard.term = {1};
    lone follower(std::move(found), {}, 1u << 16);
    follower.node.advance({});
    follower.hear(3, introduce{}, 3u << 16);
    const configuration two = voters(2);
    const run removed = entries_of(follower.pool, 1, 1, 1, &two);
    follower.hear(3, append_of(2, {}, {}, 0), 33u << 16);  // a wiped member leads nobody
    CHECK(follower.node.term() == term_t{1});
    follower.hear(2, append_of(1, {}, removed.view(), 0), 2u << 16);
    vote_reply promise;
    promise.term = {2};
    follower.hear(3, promise, 33u << 16);  // nor does it promise anything
    CHECK(follower.node.term() == term_t{1});
    follower.hear(3, append_of(2, {{1}, {1}}, {}, 1), 33u << 16);
    CHECK(follower.node.status().leader == node_id{3});
    CHECK(follower.node.status().commit == index_t{1});
    CHECK(follower.node.peers().find({3}) != 33u << 16);
}

TEST_CASE("a member's directory is not exchanged in place") {
    lone leader(joined(2), {}, 1u << 16);
    win_with_one_vote(leader, 2u << 16);
    leader.hear_stored(2, 1, 2u << 16);
    configuration next = leader.node.members();
    next.members[1].incarnation = 22u << 16;
    CHECK(leader.node.change_members(next).why().code == errc::invalid_change);
    next.members[1].incarnation = 2u << 16;
    CHECK(leader.node.change_members(next));
}

TEST_CASE(
    "a longer timeout of a leader alone does not lengthen its lease, nor a shorter one a promise") {
    core::options numbers;
    numbers.lease_reads = true;
    lone leader(joined(2), numbers);
    win_with_one_vote(leader);
    const instant sent = leader.node.deadline();  // a round, which the other one answers
    leader.node.advance(sent);
    leader.turn();
    append_reply stored;
    stored.term = leader.node.term();
    stored.match = {1};
    stored.read_round = leader.last_sent<append_request>()->read_round;
    leader.hear(2, stored);
    core::options longer = numbers;
    longer.election_timeout_min = seconds(5);
    longer.election_timeout_max = seconds(9);
    REQUIRE(leader.node.reconfigure(longer));
    const auto served_at_once = [&](instant when, u64 id) {
        leader.node.date(when);
        REQUIRE(leader.node.read({id}, true));
        return (leader.node.take_effects().has & effects::reading) != 0;
    };
    CHECK(served_at_once(sent + milliseconds(900), 1));
    CHECK_FALSE(served_at_once(sent + milliseconds(960), 2));

    lone follower(joined(3), numbers);
    follower.node.advance({});
    const instant heard{seconds(5).ns};
    follower.node.date(heard);
    follower.hear(2, append_of(1, {}, {}, 0));
    core::options shorter = numbers;
    shorter.election_timeout_min = milliseconds(500);
    REQUIRE(follower.node.reconfigure(shorter));
    vote_request asked;
    asked.term = {2};
    follower.node.date(heard + milliseconds(900));
    follower.hear(3, asked);
    CHECK_FALSE(follower.last_sent<vote_reply>()->granted);
    follower.node.date(heard + milliseconds(1001));
    follower.hear(3, asked);
    CHECK(follower.last_sent<vote_reply>()->granted);
}
