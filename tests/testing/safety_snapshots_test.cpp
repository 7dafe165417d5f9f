// The rules of the safety checker about snapshots, the logs that begin with them, and the members
// that they carry, each broken in as few steps as it takes.

#include <doctest/doctest.h>

#include "safety_play.hpp"

using namespace safety_play;

TEST_CASE("I-6: snapshots that are no prefix, and installs that are told of too early, are seen") {
    check_each({
        {"a snapshot covers uncommitted entries", [](play& now) { now.snapshot(1, 1); }},
        {"a snapshot covers entries that the state machine has not applied",
         [](play& now) {
             now.one_committed();
             now.snapshot(1, 1, 0, snapshot_origin::captured);
         }},
        {"two snapshots with the same id have different contents",
         [](play& now) {
             now.one_committed();
             now.snapshot(1, 1);
             now.snapshot(2, 1, 99);
         }},
        {"a snapshot lacks a command",
         [](play& now) {
             now.one_committed();
             now.check.stored({1}, {{1}, {1}}, {}, 7);
         }},
        {"restores uncommitted entries",
         [](play& now) {
             now.check.restored({1}, {{1}, {1}});
         }},
        {"a restore moves the state backwards",
         [](play& now) {
             now.one_committed();
             now.apply(1, 1, 1, "a");
             now.check.restored({1}, {});
         }},
        {"installed an unknown snapshot",
         [](play& now) {
             now.hard(2, 1, 0);
             now.say_installed(2, 1);
         }},
        {"answers InstallSnapshot in a term that is not durable",
         [](play& now) {
             now.one_committed();
             now.say_installed(3, 1);
         }},
        {"acknowledges a snapshot before its log has been reset to it",
         [](play& now) {
             now.one_committed();
             now.hard(3, 1, 0);
             now.snapshot(3, 1);
             now.say_installed(3, 1);
         }},
        {"acknowledges a snapshot that is not published",
         [](play& now) {
             now.one_committed();
             now.say_installed(2, 1);
         }},
        {"acknowledges a snapshot that its state machine has not restored",
         [](play& now) {
             now.one_committed();
             now.snapshot(2, 1);
             now.say_installed(2, 1);
         }},
    });
}

TEST_CASE("I-7: changes of the members that come too early, or can't be read, are seen") {
    check_each({
        {"a membership entry cannot be decoded",
         [](play& now) {
             now.lead(1, 1);
             now.append(1, now.entry(1, 1, as_bytes("nobody"), entry_kind::membership));
         }},
        {"changes the configuration before committing an entry of its term",
         [](play& now) {
             now.lead(1, 1);
             now.change(1, 1, 1);
         }},
        {"illegal configuration change from voters=1,2,3 to voters=1,2",
         [](play& now) {
             now.one_committed();
             configuration fewer = voters();
             fewer.members.pop_back();
             now.change(1, 2, 1, fewer, false);
         }},
        {"illegal configuration change from voters=1,2,3 to voters=1,2 old=1,2",
         [](play& now) {
             now.one_committed();
             configuration fewer = voters();
             fewer.members.pop_back();
             now.change(1, 2, 1, fewer);
         }},
        {"a membership entry has voters=1,2 old=1,2 on this node, but another node has "
         "voters=1,2,3 old=1,2,3",
         [](play& now) {
             now.one_committed();
             now.change(1, 2, 1);
             configuration fewer = voters();
             fewer.members.pop_back();
             now.change(2, 2, 1, fewer);
         }},
        {"the log has two uncommitted configurations",
         [](play& now) {
             now.one_committed();
             now.change(1, 2, 1);
             now.change(1, 3, 1);
         }},
    });
}

TEST_CASE("I-10: a log that is given up for nothing is seen") {
    check_each({
        {"compacts unapplied entries",
         [](play& now) {
             now.one_committed();
             now.snapshot(1, 1);
             now.check.compacting({1}, {{{1}, {1}}, voters()});
         }},
        {"compacts up to an entry that is not in its log",
         [](play& now) {
             now.one_committed();
             now.snapshot(3, 1);
             now.check.restored({3}, {{1}, {1}});
             now.check.compacting({3}, {{{1}, {1}}, voters()});
         }},
        {"lost the snapshot that its log begins with",
         [](play& now) {
             now.one_committed();
             now.apply(1, 1, 1, "a");
             now.snapshot(1, 1);
             now.check.compacting({1}, {{{1}, {1}}, voters()});
             now.check.listed({1}, {});
         }},
        {"removed the snapshot that its log begins with",
         [](play& now) {
             now.one_committed();
             now.apply(1, 1, 1, "a");
             now.snapshot(1, 1);
             now.check.compacting({1}, {{{1}, {1}}, voters()});
             now.check.removed({1}, {{{1}, {1}}, 5});
         }},
        {"a reset without a durable snapshot",
         [](play& now) {
             now.one_committed();
             now.reset(3, 1);
         }},
        {"a reset discards a log that matches the snapshot",
         [](play& now) {
             now.one_committed();
             now.snapshot(2, 1);
             now.reset(2, 1);
         }},
        {"a reset moves the state backwards",
         [](play& now) {
             now.one_committed();
             for (const u64 id : {1u, 2u}) now.append(id, 2, 1, "b");
             now.commit(1, 2);
             now.snapshot(3, 1);
             now.check.restored({3}, {{2}, {1}});
             now.reset(3, 1);
         }},
    });
}
