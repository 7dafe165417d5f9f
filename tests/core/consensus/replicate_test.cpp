// Tests of a leader (node 1) that cannot replicate to a peer with ordinary AppendEntries.

#include <doctest/doctest.h>

#include <cerrno>

#include <support/lone_core.hpp>

using namespace lone_tests;

namespace {

constexpr u64 peer_directory = u64{1} << 16;

core::about newest_version() {
    core::about version;
    version.level_max = core::level_newest;
    return version;
}

// The leader of three voters that run the newest version. Only node 2 has stored the first entry.
struct leader_of_three : lone {
    core::peer_programs versions;

    leader_of_three() : lone(joined(3), {}, peer_directory) {
        win_with_one_vote(*this, peer_directory);
        for (const u64 peer : {2U, 3U}) learn_version(peer, newest_version());
        replicate_to_node_2();
    }
    void learn_version(u64 peer, const core::about& version) {
        versions.heard({peer}, version, {}, nullptr);
        node.programs_are(versions);
        turn();
    }
    void replicate_to_node_2() {
        turn();
        while (node.commit() < node.status().last)
            hear_stored(2, node.status().last.value, peer_directory);
        node.applied(handed);
    }
    void propose_level_2() {
        configuration wanted;
        wanted.level = 2;
        REQUIRE(node.raise_level(wanted));
    }
    void start_shipping_to_node_3() {
        snapshot_meta snapshot;
        snapshot.id = {{node.commit(), node.term()}, 1};
        snapshot.members = node.members();
        node.snapshot_published(snapshot);
        node.compact_to(node.commit().next());
        hear_stored(3, 0, peer_directory);
        REQUIRE(ships == 1);
        REQUIRE(cancelled_ships == 0);
    }
};

}  // namespace

TEST_CASE("a leader releases all committed entries despite the limit for a follower") {
    leader_of_three leader;
    leader.node.limit_follower_apply(4);
    for (int each = 0; each < 20; ++each)
        REQUIRE(leader.node.propose(entry_kind::command, as_bytes(std::string_view("a")), 0));
    leader.turn();
    const index_t last = leader.node.status().last;
    leader.hear_stored(2, last.value, peer_directory);
    CHECK(leader.handed == last);
}

TEST_CASE("a leader cancels a snapshot transfer when the peer is repaired, downgraded or removed") {
    leader_of_three leader;
    leader.propose_level_2();
    leader.replicate_to_node_2();
    leader.start_shipping_to_node_3();
    SUBCASE("it has repaired its log") { leader.hear(3, introduce{}, peer_directory + 1); }
    SUBCASE("it was restarted with version 0.1") { leader.learn_version(3, {}); }
    SUBCASE("it was removed and has stopped answering") {
        configuration next = leader.node.members();
        core::remove_member(next, {3});
        REQUIRE(leader.node.change_members(next));
        leader.replicate_to_node_2();
        while (leader.node.status().peer_count == 2) {
            leader.node.advance(leader.node.deadline());
            leader.hear_stored(2, leader.node.commit().value, peer_directory);
        }
        REQUIRE(leader.node.leads());
    }
    CHECK(leader.cancelled_ships == 1);
}

TEST_CASE("a leader probes at the commit index a peer that cannot read the new feature level") {
    leader_of_three leader;
    leader.learn_version(3, {});
    leader.propose_level_2();
    leader.turn();
    leader.sent.clear();
    leader.node.advance(leader.node.deadline());
    leader.turn();
    REQUIRE_FALSE(leader.sent.empty());
    REQUIRE(leader.sent.back().peer == node_id{3});
    const append_request heartbeat = leader.last_sent<append_request>().value_or(append_request{});
    CHECK(heartbeat.entries.empty());
    CHECK(heartbeat.previous.index == leader.node.commit());
}

TEST_CASE("a peer gets a snapshot if the leader keeps failing to read entries from its log") {
    core::recovered found = joined(3);
    found.hard = {{1}, {}, {20}};
    found.last = {{20}, {1}};
    found.term_runs = {{{1}, {1}}};
    found.restore_skipped = true;
    found.machine_applied = {20};
    lone leader(std::move(found));
    win_with_one_vote(leader);
    append_reply has_nothing;
    has_nothing.term = leader.node.term();
    has_nothing.rejected = {20};
    leader.hear(3, has_nothing);
    const auto finish_load = [&](error status, std::span<const run> entries) {
        while (leader.loads.empty()) {
            leader.node.advance(leader.node.deadline());
            leader.hear_stored(2, 21);
        }
        leader.node.loaded(std::exchange(leader.loads, {}).back().id, status, entries);
        leader.turn();
    };
    for (int attempt = 0; attempt < 10; ++attempt) {
        CHECK(leader.ships == 0);
        finish_load({errc::io, EIO, "read"}, {});
    }
    CHECK(leader.ships == 1);
    const run readable_again = entries_of(leader.pool, 1, 20, 1);
    finish_load({}, {&readable_again, 1});
    CHECK(leader.cancelled_ships == 1);
    CHECK(leader.ships == 1);
}

TEST_CASE("a leader that keeps failing to read uncommitted entries stops") {
    core::recovered found = joined(3);
    found.hard = {{1}, {}, {15}};
    found.last = {{20}, {1}};
    found.term_runs = {{{1}, {1}}};
    found.restore_skipped = true;
    found.machine_applied = {15};
    lone leader(std::move(found));
    win_with_one_vote(leader);
    // Node 3 responds to heartbeats, so the leader keeps its quorum.
    const auto fail_ten_loads = [&](u64 peer_last, error status) {
        append_reply behind;
        behind.term = leader.node.term();
        behind.rejected = {20};
        behind.conflict = {{peer_last}, {1}};
        for (int attempt = 0; attempt < 10; ++attempt) {
            REQUIRE_FALSE(leader.node.status().stopped);
            while (leader.loads.empty()) {
                leader.node.advance(leader.node.deadline());
                leader.hear(3, behind);
                REQUIRE(leader.node.status().role == role_kind::leader);
            }
            REQUIRE(leader.loads.back().first == index_t{peer_last + 1});
            leader.node.loaded(std::exchange(leader.loads, {}).back().id, status, {});
            leader.turn();
        }
    };
    SUBCASE("the leader stops if the peer has all committed entries") {
        fail_ten_loads(15, {errc::corrupt, 0, "read"});
        CHECK(leader.node.status().stopped);
        CHECK(leader.ships == 0);
    }
    SUBCASE("a peer that lacks committed entries first gets a snapshot of those") {
        fail_ten_loads(14, {errc::corrupt, 0, "read"});
        CHECK_FALSE(leader.node.status().stopped);
        CHECK(leader.ships == 1);
        CHECK(leader.shipped_at_least == index_t{15});
    }
    SUBCASE("a temporary error does not stop the leader") {
        fail_ten_loads(15, {errc::busy, 0, "read"});
        CHECK_FALSE(leader.node.status().stopped);
    }
}
