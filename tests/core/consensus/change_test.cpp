// Tests of the leader's state for a removed member and for a new member with the same id.

#include <doctest/doctest.h>

#include <support/lone_core.hpp>

using namespace lone_tests;

namespace {

constexpr u64 one = 1u << 16, two = 2u << 16, three = 3u << 16, another = 33u << 16;

// The leader of two voters. Learner 3 has been removed but has not learned of its removal.
struct leader_without_three : lone {
    leader_without_three() : lone(joined(2), {}, one) {
        win_with_one_vote(*this, two);
        hear_stored(2, 1, two);
        REQUIRE(add({}));
        settle();
        hear(3, introduce{}, three);
        settle();  // the configuration now has node 3's incarnation
        REQUIRE(node.members().find({3})->incarnation == three);
        configuration without = node.members();
        std::erase_if(without.members, [](const member& each) { return each.id == node_id{3}; });
        REQUIRE(node.change_members(without));
        settle();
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
    void settle() {
        turn();
        for (index_t before; before != node.status().last;) {
            before = node.status().last;
            hear_stored(2, before.value, two);
        }
        REQUIRE_FALSE(node.members().joint);
    }
    index_t match_of_three() const {
        const core::status& now = node.status();
        for (u32 at = 0; at < now.peer_count; ++at) {
            if (now.peers[at].id == node_id{3}) return now.peers[at].match;
        }
        return {};
    }
};

}  // namespace

TEST_CASE("a removed member's acknowledgements do not count for a new member with the same id") {
    for (const u64 directory : {u64{0}, another}) {
        CAPTURE(directory);
        leader_without_three leader;
        const u64 last = leader.node.status().last.value;
        // Node 3 sends this acknowledgement while it is being removed.
        leader.hear_stored(3, last - 2, three);
        REQUIRE(leader.match_of_three() == index_t{last - 2});
        leader.hear_stored(2, last, two);
        REQUIRE(leader.add(directory));
        CHECK(leader.match_of_three() == index_t{});
        leader.settle();
        CHECK(leader.match_of_three() == index_t{});
        leader.hear_stored(3, 1, another);
        CHECK(leader.match_of_three() == index_t{1});
    }
}
