// A damaged voter as it comes back (core/README.md): what lifts its fence, what its leader forgets,
// and how a node gets a state that has none. Votes behind a fence: scripts/fence*.txt.

#include <support/lone_core.hpp>

using namespace lone_tests;

namespace {

constexpr u64 second_life = (1u << 16) + 1;

// One of three, of which entries above 2 are lost; 5 was the last.
core::recovered fenced() {
    core::recovered found = joined(3);
    found.hard.term = {2};
    found.last = {{2}, {1}};
    found.term_runs = {{{1}, {1}}};
    found.fence = fence_mark{false, {}, {2}};
    return found;
}

introduce answer_to(u64 asker, u64 last) { return {{3}, true, asker, {last}, {}}; }

core::recovered stateless() {
    core::recovered found = joined(3);
    found.base.at = {{5}, {2}};
    found.last = {{9}, {2}};
    found.term_runs = {{{6}, {2}}};
    found.hard = {{2}, {}, {8}};
    found.needs_install = true;
    return found;
}

snapshot_meta snapshot_at(u64 index) {
    snapshot_meta made;
    made.id = {{{index}, {2}}, 1};
    made.members = voters(3);
    return made;
}

template <class Body>
u32 count_of(const lone& of) {
    u32 found = 0;
    for (const envelope& each : of.sent) found += std::holds_alternative<Body>(each.body);
    return found;
}

}  // namespace

TEST_CASE("what a leader told an earlier life does not lift the fence of this one") {
    // rule R2: that life may have acknowledged more since
    lone voter(fenced(), {}, second_life);
    voter.node.advance({});
    voter.hear(2, append_of(3, {{2}, {1}}, {}, 2));
    voter.hear(2, answer_to(1u << 16, 2));
    CHECK(voter.node.status().fenced);
    voter.hear(2, answer_to(second_life, 3));
    CHECK(voter.node.status().fenced);  // the leader has more
    const run missing = entries_of(voter.pool, 3, 3, 3);
    voter.hear(2, append_of(3, {{2}, {1}}, missing.view(), 2));
    CHECK_FALSE(voter.node.status().fenced);
}

TEST_CASE("an answer of another term, or of who does not lead, does not lift a fence") {
    lone voter(fenced(), {}, second_life);
    voter.node.advance({});
    voter.hear(2, append_of(3, {{2}, {1}}, {}, 2));
    voter.hear(3, answer_to(second_life, 1));
    introduce old = answer_to(second_life, 1);
    old.term = {2};
    voter.hear(2, old);
    // It led this term, has restarted since, and lacks what it had not synced.
    voter.hear(2, answer_to(second_life, 0));
    CHECK(voter.node.status().fenced);
}

TEST_CASE("only a leader tells how far its log goes when it registers a peer") {
    lone one(joined(2), {}, 1u << 16);
    win_with_one_vote(one, 2u << 16);
    one.hear(2, introduce{}, 2u << 16);
    CHECK(one.last_sent<introduce>()->last == index_t{1});
    vote_reply newer;
    newer.term = {one.node.term().value + 1};
    one.hear(2, newer, 2u << 16);
    REQUIRE_FALSE(one.node.leads());
    one.hear(2, introduce{}, 2u << 16);
    CHECK(one.last_sent<introduce>()->answer);
    CHECK_FALSE(one.last_sent<introduce>()->last);
}

TEST_CASE("a leader forgets what a peer acknowledged before its damage, and hears no more of it") {
    // rule R3
    lone leader(joined(2), {}, 1u << 16);
    win_with_one_vote(leader, 2u << 16);
    leader.hear_stored(2, 1, 2u << 16);
    REQUIRE(leader.node.commit() == index_t{1});
    REQUIRE(leader.node.propose(entry_kind::command, byte_span{}));
    leader.turn();
    leader.hear(2, introduce{}, (2u << 16) + 1);
    CHECK(leader.node.status().peers[0].match == index_t{});
    CHECK(leader.last_sent<introduce>()->asker == (2u << 16) + 1);
    CHECK(leader.last_sent<introduce>()->last == index_t{2});
    leader.hear_stored(2, 2, 2u << 16);  // late: of the life before
    CHECK(leader.node.commit() == index_t{1});
    leader.hear_stored(2, 2, (2u << 16) + 1);
    CHECK(leader.node.commit() == index_t{2});
}

TEST_CASE("a node without a state votes and stores, and neither applies, campaigns nor captures") {
    // rule R6
    lone node(stateless());
    for (int round = 0; round < 5; ++round) node.node.advance(node.node.deadline());
    node.turn();
    CHECK(count_of<vote_request>(node) == 0);
    vote_request asked;
    asked.term = {3};
    asked.last = {{9}, {2}};
    asked.round = 1;
    node.hear(2, asked);
    CHECK(node.last_sent<vote_reply>()->granted);
    const run more = entries_of(node.pool, 10, 10, 3);
    node.hear(2, append_of(3, {{9}, {2}}, more.view(), 10));
    CHECK(node.last_sent<append_reply>()->match == index_t{10});
    CHECK(node.handed == index_t{});
    CHECK(node.node.basis_at({5}).why().code == errc::not_applied);
    node.node.advance(node.node.deadline());
    node.turn();
    CHECK(node.last_sent<introduce>()->lacks == index_t{5});
}

TEST_CASE("a node without a state installs what the log goes on from, though it is committed") {
    lone node(stateless());
    node.node.advance({});
    node.hear(2, append_of(2, {{9}, {2}}, {}, 9));
    const auto offer = [&](u64 index) {
        const snapshot_meta meta = snapshot_at(index);
        std::vector<std::byte> bytes;
        encode(meta, bytes);
        node.hear(2, snapshot_offer{{2}, meta.id, bytes_view::of(byte_span(bytes)), {}});
    };
    offer(4);  // the log begins behind it
    CHECK(node.accepts == 0);
    offer(7);
    REQUIRE(node.accepts == 1);
    REQUIRE(node.node.snapshot_received(snapshot_at(7)));
    node.node.snapshot_filled(snapshot_at(7).id);
    node.turn();
    REQUIRE(node.restores == 1);
    node.node.snapshot_restored(*node.node.accepted());
    node.turn();
    CHECK_FALSE(node.node.status().needs_install);
    CHECK(node.node.status().last == index_t{9});  // the log is kept
    REQUIRE_FALSE(node.loads.empty());
    CHECK(node.loads.back().first == index_t{8});  // and applied from there
}

TEST_CASE("only a follower discards a corrupt state, and it requests one that is not older") {
    lone leader(joined(3));
    win_with_one_vote(leader);
    CHECK_FALSE(leader.node.discard_state());

    lone node(joined(3));
    node.node.advance({});
    CHECK_FALSE(node.node.discard_state());
    const run entries = entries_of(node.pool, 1, 5, 2);
    node.hear(2, append_of(2, {}, entries.view(), 4));
    REQUIRE(node.node.discard_state());
    node.hear(2, append_of(2, {{5}, {2}}, {}, 5));
    CHECK(node.handed == index_t{4});
    CHECK(node.node.install_floor() == index_t{3});
    node.node.advance(node.node.deadline());
    node.turn();
    CHECK(node.last_sent<introduce>().value().lacks == index_t{4});
}

TEST_CASE("a peer that lacks a snapshot gets one also when its log fell behind meanwhile") {
    lone leader(joined(3), {}, 1u << 16);
    win_with_one_vote(leader, 2u << 16);
    leader.hear_stored(3, 1, 3u << 16);
    leader.hear(3, introduce{{}, false, 0, {}, {1}}, 3u << 16);
    REQUIRE(leader.ships == 1);
    for (int k = 0; k < 4; ++k) REQUIRE(leader.node.propose(entry_kind::command, byte_span{}));
    leader.turn();  // to 3, too
    leader.node.peer_changed({3}, false);
    leader.hear_stored(2, 5, 2u << 16);
    leader.node.applied(leader.handed);
    snapshot_meta saved = snapshot_at(5);
    saved.id.at.term = leader.node.term();
    leader.node.snapshot_published(saved);
    leader.node.compact_to({6});
    leader.node.peer_changed({3}, true);
    leader.turn();
    CHECK(leader.ships == 2);            // not below the log
    leader.hear_stored(3, 5, 3u << 16);  // it had all of it: said before the connection broke
    leader.node.advance(leader.node.deadline());
    leader.turn();
    CHECK(leader.ships == 3);
}

TEST_CASE("a snapshot is shipped to who connects or answers, not to who never came") {
    // scenario D71
    lone leader(joined(3));
    win_with_one_vote(leader);
    leader.hear_stored(2, 1);
    leader.node.applied(leader.handed);
    snapshot_meta saved = snapshot_at(1);
    saved.id.at.term = leader.node.term();
    leader.node.snapshot_published(saved);
    leader.node.compact_to({2});
    const auto heartbeats = [&] {
        for (int k = 0; k < 3; ++k) {
            leader.node.advance(leader.node.deadline());
            leader.hear_stored(2, 1);
        }
    };
    heartbeats();
    CHECK(leader.ships == 0);
    leader.node.peer_changed({3}, true);
    leader.turn();
    CHECK(leader.ships == 1);  // at once
    leader.node.peer_changed({3}, false);
    leader.node.ship_ended({3}, saved.id, errc::timed_out);
    heartbeats();
    CHECK(leader.ships == 1);
    leader.hear_stored(3, 0);  // its transport tells of no connections
    heartbeats();
    CHECK(leader.ships == 2);
}

TEST_CASE("a peer that lacks what no log reaches is not believed") {
    lone leader(joined(2), {}, 1u << 16);
    win_with_one_vote(leader, 2u << 16);
    leader.hear(2, introduce{{}, false, 0, {}, {2}}, 2u << 16);  // the log ends at 1
    CHECK(leader.ships == 0);
}

TEST_CASE("a leader ships a snapshot to who lacks one, and goes on sending entries") {
    lone leader(joined(2), {}, 1u << 16);
    win_with_one_vote(leader, 2u << 16);
    leader.hear_stored(2, 1, 2u << 16);
    leader.hear(2, introduce{{}, false, 0, {}, {1}}, 2u << 16);
    CHECK(leader.ships == 1);
    leader.hear(2, introduce{{}, false, 0, {}, {1}}, 2u << 16);
    CHECK(leader.ships == 1);
    const u32 appends = count_of<append_request>(leader);
    REQUIRE(leader.node.propose(entry_kind::command, byte_span{}));
    leader.turn();
    CHECK(count_of<append_request>(leader) == appends + 1);
    snapshot_done done;
    done.term = leader.node.term();
    done.match = {1};
    leader.hear(2, done, 2u << 16);
    leader.node.advance(leader.node.deadline());
    leader.turn();
    CHECK(leader.ships == 1);
}
