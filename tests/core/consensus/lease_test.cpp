// Tests of the lease of node 1, and of its promise to another leader, in a cluster of three voters.

#include <doctest/doctest.h>

#include <support/lone_core.hpp>

namespace {

using namespace lone_tests;

struct leasing_core : lone {
    static core::options with_leases() {
        core::options options;
        options.lease_reads = true;
        return options;
    }

    leasing_core() : lone(joined(3), with_leases()) {}

    u64 begin_round() {
        REQUIRE(node.read({1}, false));
        turn();
        return last_sent<append_request>()->read_round;
    }
    void confirm(u64 round) {
        append_reply reply;
        reply.term = node.term();
        reply.match = {1};
        reply.read_round = round;
        hear(2, reply);
    }
    bool reads_from_lease() {
        const std::size_t before = reads_ready;
        REQUIRE(node.read({1}, true));
        turn();
        return reads_ready > before;
    }
};

}  // namespace

TEST_CASE_FIXTURE(leasing_core, "a late reply does not revive a lease from before a suspension") {
    win_with_one_vote(*this);
    confirm(begin_round());
    REQUIRE(reads_from_lease());
    node.slept();
    const u64 late = begin_round();
    for (int k = 0; k < 64; ++k) begin_round();  // The leader forgets when `late` began.
    confirm(late);
    CHECK_FALSE(reads_from_lease());
    confirm(begin_round());
    CHECK(reads_from_lease());
}

TEST_CASE_FIXTURE(leasing_core,
                  "the reply of a follower that runs without leases grants no lease") {
    win_with_one_vote(*this);
    core::peer_programs announced;
    node.programs_are(announced);
    for (const bool takes_no_lease : {true, false}) {
        announced.heard({2}, {.speaks_max = 2, .takes_no_lease = takes_no_lease}, {}, nullptr);
        confirm(begin_round());
        CHECK(reads_from_lease() == !takes_no_lease);
    }
}

TEST_CASE_FIXTURE(leasing_core, "the leader's exit ends a promise only if it uses no lease") {
    node.advance({});
    node.date(instant{} + seconds(5));
    hear(2, append_of(1, {}, {}, 0));
    core::about announced;
    for (const bool takes_no_lease : {false, true}) {
        announced.takes_no_lease = takes_no_lease;
        node.peer_exited({2}, announced);
        vote_request asked;
        asked.term = {2};
        hear(3, asked);
        CHECK(last_sent<vote_reply>()->granted == takes_no_lease);
    }
}

TEST_CASE("after the leader's exit, a node that grants a PreVote does not split the vote") {
    lone follower(joined(3));
    follower.node.advance({});
    follower.hear(2, append_of(1, {}, {}, 0));
    follower.node.peer_crashed({2});
    SUBCASE("before its own PreVote") {}
    SUBCASE("if the PreVotes cross") {
        follower.node.advance(instant{} + milliseconds(30));
        REQUIRE(follower.node.status().role == role_kind::pre_candidate);
    }
    vote_request asked;
    asked.term = {2};
    asked.last = {{1}, {1}};
    asked.pre = true;
    follower.hear(3, asked);
    REQUIRE(follower.last_sent<vote_reply>()->granted);
    follower.node.advance(instant{} + milliseconds(290));
    CHECK(follower.node.status().role == role_kind::follower);
    follower.node.advance(instant{} + milliseconds(340));  // The other candidate has failed.
    CHECK(follower.node.status().role == role_kind::pre_candidate);
}
