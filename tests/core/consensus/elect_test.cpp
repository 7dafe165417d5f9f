// Tests of when a vote counts.

#include <doctest/doctest.h>

#include <support/lone_core.hpp>

using namespace lone_tests;

TEST_CASE("a node does not become leader before its own vote is durable") {
    // A node that became leader before its vote was durable could lead the same term twice, before
    // and after a power cut.
    lone node(joined(1));
    std::optional<ticket> vote;
    for (int campaigns = 0; campaigns < 10; ++campaigns) {
        node.node.advance(node.node.deadline());
        while (node.node.has_effects()) {  // the disk does not complete the write yet
            const effects& out = node.node.take_effects();
            if (out.has & effects::persisting) vote = out.persist.id;
        }
        REQUIRE_FALSE(node.node.leads());
    }
    REQUIRE(node.node.status().voted_for == node_id{1});
    CHECK(node.node.term() == term_t{1});  // A slow disk would never catch up with further terms.
    REQUIRE(vote);
    node.node.persisted(*vote);
    CHECK(node.node.leads());
}

TEST_CASE("repeated RequestVote replies from one voter do not displace another voter's reply") {
    lone candidate(joined(3));
    candidate.node.advance({});
    candidate.node.advance(candidate.node.deadline());
    candidate.turn();
    for (const bool pre : {true, false}) {
        const auto asked = candidate.last_sent<vote_request>();
        REQUIRE(asked);
        REQUIRE(asked->pre == pre);
        vote_reply answer;
        answer.term = pre ? term_t{0} : asked->term;
        answer.round = asked->round;
        answer.pre = pre;
        for (u32 k = 0; k < 2 * peers_max; ++k) candidate.hear(2, answer);
        answer.term = asked->term;
        answer.granted = true;
        candidate.hear(3, answer);
    }
    CHECK(candidate.node.leads());
}
