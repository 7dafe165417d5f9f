// Tests of how the safety checker validates repairs of corrupted logs.

#include <doctest/doctest.h>

#include "safety_play.hpp"

using namespace safety_play;

TEST_CASE("a repair may lose entries but not a vote, and requires a corrupted disk") {
    const hard_state hard{{1}, {1}, {}};
    play whole, damaged, other_vote, longer;
    for (play* each : {&whole, &damaged, &other_vote, &longer}) {
        each->lead(1, 1);
        each->follow(2, 1);
        each->append(1, 1, 1, "a");
        each->append(2, 1, 1, "a");
        if (each != &whole) each->check.damaged({2});
        each->check.crashed({2});
    }
    whole.check.repaired({2}, hard, {}, {});
    CHECK(whole.says("repairs a disk that was not corrupted"));
    other_vote.check.repaired({2}, {{1}, {3}, {}}, {}, {});
    CHECK(other_vote.says("a repair produced a state that the node never had: term 1 vote 3"));
    longer.check.repaired({2}, hard, {}, {{2}, {1}});
    CHECK(longer.says("last 2/1"));

    // A repaired node is fenced: its voting is restricted until its log is complete again. Until
    // the fence is lifted, the checker still counts the node's acknowledgements of entries that it
    // lost.
    damaged.check.repaired({2}, hard, {}, {});
    damaged.commit(1, 1);
    REQUIRE(damaged.check.ok());
    const fence_mark none;
    persist_batch batch;
    batch.id = {++damaged.tickets[2]};
    batch.fence = &none;
    damaged.check.persisting({2}, batch);
    damaged.check.durable({2}, batch.id);
    damaged.append(1, 2, 1, "b");
    damaged.commit(1, 2);
    CHECK(damaged.says("commits without a durable majority"));
}

TEST_CASE("a repair may restore an earlier log, but not one that a previous repair discarded") {
    // Node 2 had entries a and b of term 1, which entry c of term 2 overwrote.
    const hard_state hard{{2}, {}, {}};
    const auto superseded = [] {
        play now;
        now.lead(1, 1);
        now.follow(2, 1);
        for (const u64 id : {1u, 2u}) now.append(id, 1, 1, "a");
        for (const u64 id : {1u, 2u}) now.append(id, 2, 1, "b");
        now.lead(3, 2);
        now.follow(2, 2);
        for (const u64 id : {3u, 2u}) now.append(id, 1, 2, "c");
        now.check.damaged({2});
        now.check.crashed({2});
        return now.check;
    };
    safety again = superseded();
    again.repaired({2}, hard, {}, {{2}, {1}});
    CHECK(again.violation() == "");
    again.crashed({2});
    again.repaired({2}, hard, {}, {{1}, {2}});
    CHECK(again.violation() ==
          "I-5 node 2: a repair produced a state that the node never had: term 2 vote 0 last 1/2");

    safety mixed = superseded();
    mixed.repaired({2}, hard, {{1}, {2}}, {{2}, {1}});
    CHECK(mixed.violation() ==
          "I-5 node 2: a repair produced a state that the node never had: term 2 vote 0 last 2/1");
    safety longer = superseded();
    longer.repaired({2}, hard, {}, {{2}, {2}});
    CHECK(longer.violation() ==
          "I-5 node 2: a repair produced a state that the node never had: term 2 vote 0 last 2/2");
    safety older_vote = superseded();
    older_vote.repaired({2}, {{1}, {}, {}}, {}, {{2}, {1}});
    CHECK(older_vote.violation() ==
          "I-5 node 2: a repair produced a state that the node never had: term 1 vote 0 last 2/1");
}
