#pragma once
// Part of testing/check/rules.hpp, which includes it: a node must make its term, vote and entries
// durable before it sends a message that depends on them.

#include <raftkit/testing/check/rules.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace testing {

inline void raft_rules::check_term_kept(node_id who, term_t term, const char* action) {
    if (nodes_[who].durable.hard.term >= term) return;
    broken(raft_rule::promises, who, std::string(action) + " in a term that is not durable", term);
}

inline void raft_rules::asks_for_votes(node_id who, term_t term) {
    if (nodes_[who].durable.hard.term < term || !has_durable_vote(who, term, who)) {
        broken(raft_rule::promises, who, "requests votes before its own vote is durable", term);
    }
}

inline void raft_rules::grants(node_id who, node_id to, term_t term) {
    check_term_kept(who, term, "answers RequestVote");
    if (!has_durable_vote(who, term, to)) {
        broken(raft_rule::promises, who, "grants a vote that is not durable to node " + words(to),
               term);
    }
    const auto [known, inserted] = grants_.try_emplace({term, who}, to);
    // The node's earlier vote in this term was stored on another disk.
    if (!inserted && known->second != to) {
        broken(raft_rule::one_vote, who,
               "votes twice, for nodes " + words(known->second) + " and " + words(to), term);
    }
}

inline void raft_rules::acknowledges(node_id who, node_id to, term_t term, index_t match) {
    check_term_kept(who, term, "acknowledges AppendEntries");
    const ghost_log& log = nodes_[who].durable.log;
    if (match > log.last_index()) {  // known bugs 21, 27, 29 in tests/scenarios.md
        return broken(raft_rule::promises, who, "acknowledges entries that are not durable", match);
    }
    if (!leads(to, term)) {
        if (!hears_all_) return;
        return broken(raft_rule::promises, who,
                      "acknowledges entries to node " + words(to) + ", which is not the leader",
                      term);
    }
    const ghost_log* leader = log_of_leader(term);
    if (!leader->knows(match) || !log.knows(match)) return;
    if (leader->chain_at(match) != log.chain_at(match)) {
        broken(raft_rule::promises, who, "acknowledges entries that the leader does not have",
               match);
    }
}

}  // namespace testing

RAFTKIT_NAMESPACE_END
