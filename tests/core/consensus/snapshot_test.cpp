// Tests of log compaction, and of AppendEntries replies that arrive during a snapshot transfer.

#include <doctest/doctest.h>

#include <support/lone_core.hpp>

using namespace lone_tests;

namespace {

snapshot_meta snapshot_at(u64 index, u64 term) {
    snapshot_meta made;
    made.id = {{{index}, {term}}, 1};
    made.members = voters(3);
    return made;
}

// The leader of three voters, with entries 1 to 5 committed and applied. Node 3 has not responded.
struct leader_of_five : lone {
    leader_of_five() : lone(joined(3)) {
        win_with_one_vote(*this);
        for (int k = 0; k < 4; ++k) REQUIRE(node.propose(entry_kind::command, byte_span{}));
        turn();
        hear_stored(2, 5);
        REQUIRE(handed == index_t{5});
        node.applied(handed);
    }
    core::peer_status of(u64 id) const {
        const core::status& now = node.status();
        for (u32 at = 0; at < now.peer_count; ++at) {
            if (now.peers[at].id == node_id{id}) return now.peers[at];
        }
        return {};
    }
};

}  // namespace

TEST_CASE("compaction keeps the given entry and all entries after it") {
    leader_of_five leader;
    leader.node.snapshot_published(snapshot_at(5, 1));
    leader.node.compact_to({4});
    leader.turn();
    CHECK(leader.node.status().first == index_t{4});
    leader.node.compact_to({4});
    CHECK(leader.node.status().first == index_t{4});
    // Index 9 is past the end of the log, so compaction stops at the snapshot's index.
    leader.node.compact_to({9});
    CHECK(leader.node.status().first == index_t{6});
}

TEST_CASE("compaction keeps unapplied entries even if a snapshot covers them") {
    core::recovered found = joined(3);
    found.hard = {{1}, {}, {10}};
    found.last = {{20}, {1}};
    found.term_runs = {{{1}, {1}}};
    lone follower(std::move(found));
    follower.node.advance({});
    follower.turn();
    REQUIRE(follower.loads.size() == 1);
    const run first[] = {entries_of(follower.pool, 1, 4, 1)};
    follower.node.loaded(follower.loads[0].id, {}, first);
    follower.turn();
    follower.node.applied({3});
    // The follower's commit index passes the snapshot's index during the transfer, so the follower
    // stores the snapshot but does not restore it.
    follower.hear(2, append_of(1, {{20}, {1}}, {}, 20));
    REQUIRE_FALSE(follower.node.snapshot_received(snapshot_at(15, 1)));
    REQUIRE(follower.node.status().snapshot == index_t{15});
    follower.node.compact_to({16});
    follower.turn();
    CHECK(follower.node.status().first == index_t{4});  // the next entry to apply
}

TEST_CASE("only a follower without a state answers a heartbeat with its last compacted entry") {
    core::recovered found = joined(3);
    found.hard = {{1}, {}, {10}};
    found.last = {{20}, {1}};
    found.term_runs = {{{1}, {1}}};
    found.snapshot = snapshot_at(30, 1);
    lone follower(std::move(found));
    follower.node.advance({});
    follower.turn();
    bool has_state = true;
    SUBCASE("the base would end a new leader's probe, and make it resend the log") {}
    SUBCASE("a leader that is sending a snapshot has no entry to ask about") {
        has_state = false;
        REQUIRE(follower.node.wait_for_install());
    }
    follower.hear(2, append_of(1, {}, {}, 40));
    const auto reply = follower.last_sent<append_reply>();
    REQUIRE(reply);
    CHECK(reply->match == index_t{has_state ? 0U : 30U});
}

TEST_CASE("a leader switches from a snapshot back to AppendEntries once the peer's log suffices") {
    // scenario D81
    leader_of_five leader;
    leader.node.snapshot_published(snapshot_at(5, 1));
    leader.node.compact_to({4});
    leader.node.peer_changed({3}, true);
    leader.turn();
    REQUIRE(leader.ships == 1);
    REQUIRE(leader.of(3).mode == core::peer_mode::snapshotting);
    // Index 2 is too low for AppendEntries, because the leader's log begins at 4.
    leader.hear_stored(3, 2);
    CHECK(leader.of(3).mode == core::peer_mode::snapshotting);
    leader.hear_stored(3, 4);
    CHECK(leader.of(3).mode != core::peer_mode::snapshotting);
    const auto sent = leader.last_sent<append_request>();
    REQUIRE(sent);
    CHECK(sent->entries.first == index_t{5});
    leader.hear_stored(3, 5);
    CHECK(leader.of(3).match == index_t{5});
    CHECK(leader.ships == 1);
}
