// Violates each of the safety checker's rules about elections and roles in a few steps.

#include <doctest/doctest.h>

#include "safety_play.hpp"

using namespace safety_play;

TEST_CASE("I-1: the checker detects unelected leaders and illegal role changes") {
    check_each({
        {"is the leader immediately after starting",
         [](play& now) {
             for (const u64 id : {1u, 2u}) now.hard(id, 1, 1);
             now.check.crashed({1});
             now.check.recovered({1}, {{1}, {1}, {}}, {}, {});
             now.look(1, role_kind::leader, 1, 1);
         }},
        {"leads without the durable votes of a majority",
         [](play& now) {
             now.hard(1, 1, 1);
             now.hard(2, 1, 1, false);
             now.look(1, role_kind::leader, 1, 1);
         }},
        {"is the leader but follows node 2",
         [](play& now) {
             now.lead(1, 1);
             now.look(1, role_kind::leader, 1, 2);
         }},
        {"remains the leader after its term changed",
         [](play& now) {
             now.lead(1, 1);
             for (const u64 id : {1u, 2u}) now.hard(id, 2, 1);
             now.look(1, role_kind::leader, 2, 1);
         }},
        {"becomes a candidate without starting a new term",
         [](play& now) {
             now.lead(1, 1);
             now.look(1, role_kind::candidate, 1, 0);
         }},
        {"follows node 3, which is not the leader",
         [](play& now) {
             now.lead(1, 1);
             now.look(2, role_kind::follower, 1, 3);
         }},
        {"acknowledges entries to node 3, which is not the leader",
         [](play& now) {
             now.one_committed();
             now.send(2, 3, append_reply{{1}, {1}, {}, {}, 0});
         }},
    });
}
