// Every single rule of the safety checker, broken in as few steps as it takes. What a simulation
// can't notice it does not prove: a rule that no safety_*_test.cpp breaks is found by the last
// test.

#include <doctest/doctest.h>

#include <algorithm>
#include <filesystem>
#include <fstream>
#include <iterator>
#include <string>
#include <vector>

#include <support/source_text.hpp>

#include "safety_play.hpp"

using namespace safety_play;

TEST_CASE("I-1: what is said of votes, terms and offices before it is true is seen") {
    check_each({
        {"sends a message while it is down",
         [](play& now) {
             now.check.crashed({2});
             now.send(2, 1, append_reply{});
         }},
        {"requests votes before its own vote is durable",
         [](play& now) {
             now.hard(1, 1, 1, false);
             now.send(1, 2, vote_request{{1}, {}, 1, false, false});
         }},
        {"answers RequestVote in a term that is not durable",
         [](play& now) {
             now.send(2, 1, vote_reply{{1}, 1, false, false});
         }},
        {"grants a vote that is not durable",
         [](play& now) {
             now.hard(2, 1, 0);
             now.send(2, 1, vote_reply{{1}, 1, false, true});
         }},
        {"votes twice",  // on another disk
         [](play& now) {
             now.hard(2, 1, 1);
             now.send(2, 1, vote_reply{{1}, 1, false, true});
             now.check.emptied({2});
             now.check.started({2});
             now.hard(2, 1, 3);
             now.send(2, 3, vote_reply{{1}, 1, false, true});
         }},
        {"becomes the leader twice in one term",
         [](play& now) {
             now.lead(1, 1);
             now.check.crashed({1});
             now.check.recovered({1}, {{1}, {1}, {}}, {}, {});
             now.look(1, role_kind::follower, 1, 0);
             now.look(1, role_kind::leader, 1, 1);
         }},
        {"leads before its own vote is durable",
         [](play& now) {
             now.hard(1, 1, 1, false);
             now.look(1, role_kind::leader, 1, 1);
         }},
        {"sends TimeoutNow without being the leader",
         [](play& now) { now.send(2, 1, timeout_now{{1}}); }},
        {"sends AppendEntries without being the leader",
         [](play& now) { now.send(2, 1, append_request{}); }},
        {"answers AppendEntries in a term that is not durable",
         [](play& now) {
             now.send(2, 1, append_reply{{1}, {}, {}, {}, 0});
         }},
        {"its term fell",
         [](play& now) {
             now.hard(2, 2, 0);
             now.hard(2, 1, 0);
         }},
        {"an entry has a higher term than the node",
         [](play& now) {
             now.hard(2, 1, 0);
             now.append(2, 1, 2, "a");
         }},
    });
}

TEST_CASE("I-2: batches and appends that are no piece of their leader's log are seen") {
    check_each({
        {"the tickets of batches do not increase",
         [](play& now) {
             now.hard(1, 1, 1, false);
             now.tickets[1] = 0;
             now.hard(1, 1, 1, false);
         }},
        {"a batch is reported durable although it was never submitted",
         [](play& now) { now.check.durable({1}, {1}); }},
        {"the entries of a run are not consecutive",
         [](play& now) {
             now.lead(1, 1);
             run_view entry = now.entry(1, 1, as_bytes("a"));
             entry.first = {2};
             now.append(1, entry);
         }},
        {"appends an entry at or below the log's base",
         [](play& now) {
             now.one_committed();
             now.hard(3, 1, 0);
             now.snapshot(3, 1);
             now.reset(3, 1);
             now.append(3, 1, 1, "a");
         }},
        {"an entry has a lower term than the entry before it",
         [](play& now) {
             now.lead(1, 2);
             now.append(1, 1, 2, "a");
             now.append(1, 2, 1, "b");
         }},
        {"a leader overwrites its log",
         [](play& now) {
             now.lead(1, 1);
             now.append(1, 1, 1, "a");
             now.lead(1, 2);
             now.append(1, 1, 2, "b");
         }},
        {"AppendEntries names an unknown previous entry",
         [](play& now) {
             now.lead(1, 1);
             now.send(1, 2, append_request{{1}, {{3}, {1}}, {}, {3}, 0, {}});
         }},
        {"AppendEntries skips an entry",
         [](play& now) {
             now.lead(1, 1);
             now.append(1, 1, 1, "a");
             now.append(1, 2, 1, "b");
             now.send(1, 2, append_request{{1}, {}, {}, {2}, 0, now.entry(2, 1, as_bytes("b"))});
         }},
        {"AppendEntries differs from the log",
         [](play& now) {
             now.lead(1, 1);
             now.append(1, 1, 1, "a");
             now.send(1, 2, append_request{{1}, {}, {}, {1}, 0, now.entry(1, 1, as_bytes("b"))});
         }},
        {"AppendEntries names a last index below its entries",
         [](play& now) {
             now.lead(1, 1);
             now.append(1, 1, 1, "a");
             now.send(1, 2, append_request{{1}, {}, {}, {}, 0, now.entry(1, 1, as_bytes("a"))});
         }},
    });
}

TEST_CASE("I-3, I-4, I-9: commit indexes that nobody made, or that are not owned, are seen") {
    check_each({
        {"commits past the end of its log",
         [](play& now) {
             now.lead(1, 1);
             now.commit(1, 1);
         }},
        // Corruption has moved the start of its log past that entry.
        {"commits an entry that is not in its log",
         [](play& now) {
             now.lead(1, 1);
             for (const u64 id : {2u, 3u}) now.follow(id, 1);
             for (const u64 id : {1u, 2u}) {
                 now.append(id, 1, 1, "a");
                 now.append(id, 2, 1, "b");
             }
             now.check.damaged({3});
             now.check.crashed({3});
             now.check.repaired({3}, {{1}, {}, {}}, {{2}, {1}}, {{2}, {1}});
             now.lead(3, 2);
             now.follow(2, 2);
             for (const u64 id : {3u, 2u}) now.append(id, 3, 2, "c");
             now.commit(3, 3);
         }},
        {"has a commit index that no leader has reached",
         [](play& now) {
             now.seen[2].commit = now.seen[2].last = {1};
             now.check.observe({2}, now.seen[2]);
             now.check.check_commit({2});
         }},
        {"considers an entry committed that differs from the committed one",
         [](play& now) {
             now.lead(3, 1);
             now.append(3, 1, 1, "x");
             now.lead(1, 2);
             now.follow(2, 2);
             for (const u64 id : {1u, 2u}) now.append(id, 1, 2, "a");
             now.commit(1, 1);
             now.seen[3].commit = now.seen[3].last = {1};
             now.check.observe({3}, now.seen[3]);
             now.check.check_commit({3});
         }},
        {"AppendEntries announces an uncommitted index as committed",
         [](play& now) {
             now.lead(1, 1);
             now.send(1, 2, append_request{{1}, {}, {1}, {}, 0, {}});
         }},
        {"commit_hint is past the end of the log",
         [](play& now) {
             now.persist_hard(1, {{1}, {}, {1}});
         }},
        {"commit_hint names an uncommitted entry",
         [](play& now) {
             now.lead(1, 1);
             now.append(1, 1, 1, "a");
             now.persist_hard(1, {{1}, {1}, {1}});
         }},
        {"its commit_hint fell",
         [](play& now) {
             now.one_committed();
             now.persist_hard(1, {{1}, {1}, {1}});
             now.persist_hard(1, {{1}, {1}, {}});
         }},
        {"recovered a commit_hint past the end of the log",
         [](play& now) {
             now.hard(1, 1, 1);
             now.check.crashed({1});
             now.check.recovered({1}, {{1}, {1}, {5}}, {}, {});
         }},
        {"the match index of node 2 fell",
         [](play& now) {
             now.one_committed();
             now.seen[1].peer_count = 1;
             now.seen[1].peers[0].id = {2};
             now.seen[1].peers[0].role = member_role::voter;
             now.seen[1].peers[0].match = {1};
             now.seen[1].peers[0].next = {2};
             now.check.observe({1}, now.seen[1]);
             now.seen[1].peers[0].match = {};
             now.check.observe({1}, now.seen[1]);
         }},
        {"a peer's match index is not below its next index",
         [](play& now) {
             now.one_committed();
             now.seen[1].peer_count = 1;
             now.seen[1].peers[0].id = {2};
             now.seen[1].peers[0].match = now.seen[1].peers[0].next = {1};
             now.check.observe({1}, now.seen[1]);
         }},
    });
}

TEST_CASE("I-4, I-5, I-8: what machines and clients are told out of turn is seen") {
    check_each({
        {"reports an entry as applied that its state machine has not received",
         [](play& now) {
             now.one_committed();
             now.seen[1].applied = {1};
             now.check.observe({1}, now.seen[1]);
             now.check.check_applied({1});
         }},
        {"replaces its state without a committed replacement entry",
         [](play& now) {
             now.one_committed();
             now.check.replaced({1}, {{1}, {1}}, 7, 7);
         }},
        {"executes a command twice",
         [](play& now) {
             now.one_committed();
             for (const u64 id : {1u, 2u}) now.append(id, 2, 1, "a");
             now.commit(1, 2);
             for (const u64 index : {1u, 2u}) now.apply_command(1, index, 1, "a");
         }},
        {"a committed entry is overwritten",  // by a leader of an older term that came late
         [](play& now) {
             for (const u64 id : {2u, 3u}) now.hard(id, 2, 3);
             now.lead(1, 3);
             now.follow(2, 3);
             for (const u64 id : {1u, 2u}) now.append(id, 1, 3, "a");
             now.commit(1, 1);
             now.lead(3, 2);
             now.append(3, 1, 2, "b");
             now.append(2, 1, 2, "b");
         }},
        {"acknowledges an uncommitted entry",
         [](play& now) {
             now.check.acknowledged({1}, {{1}, {1}});
         }},
        {"a majority lacks an acknowledged entry",  // a fence fell before what it stood for was
                                                    // back
         [](play& now) {
             now.one_committed();
             now.check.acknowledged({1}, {{1}, {1}});
             now.check.damaged({2});
             now.check.crashed({2});
             now.check.repaired({2}, {{1}, {1}, {}}, {}, {});
             now.check.observe({1}, now.seen[1]);
             REQUIRE(now.check.ok());
             const fence_mark none;
             persist_batch batch;
             batch.fence = &none;
             now.persist(2, batch);
             now.check.observe({1}, now.seen[1]);
         }},
        {"the deduplication tables differ",
         [](play& now) {
             now.check.remembers({1}, {1}, 7);
             now.check.remembers({2}, {1}, 8);
         }},
        {"answers a command with the reply to another command",
         [](play& now) {
             now.one_committed();
             now.check.acknowledged_command({1}, {1}, as_bytes("b"));
         }},
        {"acknowledges entries that the leader does not have",
         [](play& now) {
             now.lead(1, 1);
             now.follow(2, 1);
             for (const u64 id : {1u, 2u}) now.append(id, 1, 1, "a");
             now.lead(3, 2);
             now.append(3, 1, 2, "b");
             now.follow(2, 2);
             now.send(2, 3, append_reply{{2}, {1}, {}, {}, 0});
         }},
    });
}

namespace {

std::string text_of(const std::filesystem::path& path) {
    std::ifstream file(path);
    return {std::istreambuf_iterator<char>(file), std::istreambuf_iterator<char>()};
}
// All string literals, without the spaces at their ends.
std::vector<std::string> literals_of(const std::string& text) {
    std::vector<std::string> all;
    for (std::size_t at = 0; at < text.size();) {
        const std::size_t end = std::max(tidy::end_of_quiet(text, at), at + 1);
        if (text[at] == '"') {
            std::string words = text.substr(at + 1, end - at - 2);
            words.erase(0, words.find_first_not_of(' '));
            while (!words.empty() && words.back() == ' ') words.pop_back();
            all.push_back(std::move(words));
        }
        at = end;
    }
    return all;
}

}  // namespace

// In broken(raft_rule::name, who, "words"): the first words.
TEST_CASE("every rule of the checker has a test that breaks it") {
    const std::filesystem::path root(RAFTKIT_SOURCE_DIRECTORY);
    std::vector<std::string> tried;
    for (const auto& file : std::filesystem::directory_iterator(root / "tests/testing")) {
        if (!file.path().filename().string().starts_with("safety_")) continue;
        for (std::string& words : literals_of(text_of(file.path()))) {
            if (words.size() > 10) tried.push_back(std::move(words));
        }
    }
    std::size_t rules = 0;
    for (const auto& file :
         std::filesystem::recursive_directory_iterator(root / "include/raftkit/testing/check")) {
        if (!file.is_regular_file()) continue;
        const std::string text = text_of(file.path());
        for (std::size_t at = text.find("broken(raft_rule::"); at != std::string::npos;
             at = text.find("broken(raft_rule::", at + 1)) {
            const std::vector<std::string> all =
                literals_of(text.substr(at, text.find(';', at) - at));
            REQUIRE_FALSE(all.empty());
            const bool broken = std::any_of(tried.begin(), tried.end(), [&](const auto& words) {
                return words.find(all[0]) != std::string::npos ||
                       all[0].find(words) != std::string::npos;
            });
            CHECK_MESSAGE(broken, "nothing breaks: " << all[0]);
            ++rules;
        }
    }
    CHECK(rules > 70);
}
