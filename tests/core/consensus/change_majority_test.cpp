// Tests of membership changes that would leave no responsive quorum, and of the leader's count of
// spare voters (how many more voters can fail before the quorum is lost).

#include <doctest/doctest.h>

#include <support/lone_core.hpp>

using namespace lone_tests;

namespace {

struct leader_of_five_voters : lone {
    leader_of_five_voters() : lone(joined(5)) {
        win_with_votes(*this, {2, 3});
        elected = node.deadline();
    }
    // The nodes in `who` acknowledge the whole log. `later` is the time that has passed since the
    // election.
    void receive_acknowledgements(std::initializer_list<u64> who, duration later) {
        node.date(elected + later);
        for (const u64 id : who) hear_stored(id, node.status().last.value);
    }
    error change(std::initializer_list<u64> ids, bool forced = false) {
        configuration next = node.members();
        std::erase_if(next.members, [&](const member& each) {
            return std::find(ids.begin(), ids.end(), each.id.value) == ids.end();
        });
        return node.change_members(std::move(next), forced).why();
    }
    instant elected{};
};

}  // namespace

TEST_CASE("a change without a responsive quorum is rejected with the number of missing voters") {
    leader_of_five_voters leader;
    leader.receive_acknowledgements({2, 3, 4, 5}, {});
    leader.receive_acknowledgements({2, 3}, seconds(2));  // nodes 4 and 5 have stopped responding
    CHECK(leader.node.status().spare_voters == 0);
    const error why = leader.change({1, 4, 5});
    CHECK(why.code == errc::invalid_change);
    CHECK(why.detail == 1);
    CHECK(leader.change({4, 5}).detail == 2);
    CHECK(leader.node.members().index == index_t{});  // no change was started
    CHECK_FALSE(leader.change({1, 2, 3, 4}));         // three of the four voters respond
}

TEST_CASE("a forced change is accepted without a responsive quorum") {
    leader_of_five_voters leader;
    leader.receive_acknowledgements({2, 3, 4, 5}, {});
    leader.receive_acknowledgements({2, 3}, seconds(2));
    CHECK_FALSE(leader.change({1, 4, 5}, true));
    CHECK(leader.node.members().joint);
}

TEST_CASE("a leader reports how many more voters may fail") {
    leader_of_five_voters leader;
    leader.receive_acknowledgements({2, 3, 4, 5}, {});
    CHECK(leader.node.status().spare_voters == 2);
    leader.receive_acknowledgements({2, 3, 4}, seconds(2));
    CHECK(leader.node.status().spare_voters == 1);
    leader.node.peer_changed({4}, false);  // a lost connection counts without waiting for a timeout
    CHECK(leader.node.status().spare_voters == 0);
}

TEST_CASE("a new leader rejects a change as busy until enough voters have had time to respond") {
    leader_of_five_voters leader;
    leader.receive_acknowledgements({2, 3}, {});
    CHECK(leader.change({1, 4, 5}).code == errc::busy);
    leader.receive_acknowledgements({2, 3}, seconds(2));
    CHECK(leader.change({1, 4, 5}).code == errc::invalid_change);
}
