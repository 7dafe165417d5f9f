// Tests of the leader's state for a removed member and for a new member with the same id.

#include <doctest/doctest.h>

#include <support/lone_core.hpp>

using namespace lone_tests;

namespace {

constexpr u64 incarnation_1 = 1u << 16, incarnation_2 = 2u << 16, incarnation_3 = 3u << 16,
              new_incarnation_3 = 33u << 16;

// The leader of two voters. Learner 3 has been removed but has not learned of its removal.
struct leader_after_removing_3 : lone {
    leader_after_removing_3() : lone(joined(2), {}, incarnation_1) {
        win_with_one_vote(*this, incarnation_2);
        hear_stored(2, 1, incarnation_2);
        REQUIRE(add({}));
        commit_all();
        hear(3, introduce{}, incarnation_3);
        commit_all();  // the configuration now has node 3's incarnation
        REQUIRE(node.members().find({3})->incarnation == incarnation_3);
        configuration without = node.members();
        std::erase_if(without.members, [](const member& each) { return each.id == node_id{3}; });
        REQUIRE(node.change_members(without));
        commit_all();
        REQUIRE(node.members().find({3}) == nullptr);
        REQUIRE(node.propose(entry_kind::command, byte_span{}));
        turn();
    }
    bool add(u64 directory) {
        configuration with = node.members();
        with.members.push_back({{3}, member_role::learner, member_role::none, directory, {}});
        return bool(node.change_members(with));
    }
    // Node 2 acknowledges entries until the leader appends no more.
    void commit_all() {
        turn();
        for (index_t before; before != node.status().last;) {
            before = node.status().last;
            hear_stored(2, before.value, incarnation_2);
        }
        REQUIRE_FALSE(node.members().joint);
    }
    index_t match_index_of_3() const {
        const core::status& now = node.status();
        for (u32 at = 0; at < now.peer_count; ++at) {
            if (now.peers[at].id == node_id{3}) return now.peers[at].match;
        }
        return {};
    }
};

}  // namespace

TEST_CASE("a removed member's acknowledgements do not count for a new member with the same id") {
    for (const u64 directory : {u64{0}, new_incarnation_3}) {
        CAPTURE(directory);
        leader_after_removing_3 leader;
        const u64 last = leader.node.status().last.value;
        // Node 3 sends this acknowledgement while it is being removed.
        leader.hear_stored(3, last - 2, incarnation_3);
        REQUIRE(leader.match_index_of_3() == index_t{last - 2});
        leader.hear_stored(2, last, incarnation_2);
        REQUIRE(leader.add(directory));
        CHECK(leader.match_index_of_3() == index_t{});
        leader.commit_all();
        CHECK(leader.match_index_of_3() == index_t{});
        leader.hear_stored(3, 1, new_incarnation_3);
        CHECK(leader.match_index_of_3() == index_t{1});
    }
}
