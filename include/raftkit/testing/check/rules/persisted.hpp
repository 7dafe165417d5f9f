#pragma once
// Part of testing/check/rules.hpp, which includes it: the rules for the batches that a node submits
// to its storage and for their durability.

#include <raftkit/testing/check/rules.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace testing {

inline ghost_batch raft_rules::ask(node_id who, ticket id) {
    ghost_node& node = nodes_[who];
    if (id <= node.last_ticket)
        broken(raft_rule::tickets, who, "the tickets of batches do not increase", id);
    node.last_ticket = id;
    ghost_batch batch;
    batch.id = id;
    return batch;
}

inline void raft_rules::ask_reset(node_id who, ghost_batch& batch, log_id at) {
    ghost_node& node = nodes_[who];
    ghost_log& log = node.memory.log;
    if (at.index && log.holds(at.index) && log.term_at(at.index) == at.term) {
        broken(raft_rule::superseded, who, "a reset discards a log that matches the snapshot",
               at.index);
    }
    // A reset of the log needs a snapshot at the same position, and published() has checked that
    // the snapshot is committed. The exception is the reset at the node's first start, which only
    // stores the configuration.
    const bool has_snapshot =
        std::any_of(node.snapshots.begin(), node.snapshots.end(),
                    [&](const snapshot_meta& each) { return each.id.at == at; });
    if (at != log_id{} && !has_snapshot) {
        broken(raft_rule::compaction, who, "a reset without a durable snapshot", at.index);
    }
    if (node.applied > at.index) {
        broken(raft_rule::rises, who, "a reset moves the state backwards", at.index);
    }
    if (!ok()) return;
    batch.reset = at;
    batch.reset_chain = chains_.at({at.index, at.term});
    log.reset(at, batch.reset_chain);
}

inline void raft_rules::ask_hard(node_id who, ghost_batch& batch, const hard_state& after) {
    hard_state& before = nodes_[who].memory.hard;
    if (after.term < before.term) {
        broken(raft_rule::term_rises, who, "its term fell from " + words(before.term), after.term);
    }
    if (after.term == before.term && before.voted_for && after.voted_for != before.voted_for) {
        broken(raft_rule::one_vote, who,
               "its vote changed within a term, from node " + words(before.voted_for) + " to " +
                   words(after.voted_for),
               after.term);
    }
    if (after.commit_hint < before.commit_hint && !batch.reset) {
        broken(raft_rule::rises, who, "its commit_hint fell", after.commit_hint);
    }
    batch.hard = before = after;
}

inline void raft_rules::spell_members(node_id who, log_id at, configuration members) {
    members.index = at.index;
    const auto [known, inserted] = configurations_.try_emplace({at.index, at.term}, members);
    if (!inserted && known->second != members) {
        broken(raft_rule::matching, who,
               "a membership entry has " + words(members) + " on this node, but another node has " +
                   words(known->second),
               at.index);
    }
}

// If the entry is a membership entry, spell_members() must have been called for it first.
inline void raft_rules::ask_entry(node_id who, ghost_batch& batch, log_id at, entry_kind kind,
                                  u64 sum) {
    ghost_node& node = nodes_[who];
    ghost_log& log = node.memory.log;
    const index_t index = at.index, before = index.previous();
    if (index <= log.base().index)
        return broken(raft_rule::gapless, who, "appends an entry at or below the log's base",
                      index);
    if (before > log.last_index())
        return broken(raft_rule::gapless, who, "the log has a gap", index);
    if (at.term < log.term_at(before))
        return broken(raft_rule::gapless, who, "an entry has a lower term than the entry before it",
                      index);
    if (at.term > node.memory.hard.term)
        return broken(raft_rule::gapless, who, "an entry has a higher term than the node", index);
    const bool was_leader = node.seen && node.seen->role == role_kind::leader;
    if (log.holds(index) && was_leader && leads(who, node.memory.hard.term))
        return broken(raft_rule::append_only, who, "a leader overwrites its log", index);
    const u64 chain = entry_chain(log.chain_at(before), at, sum);
    const auto [known, inserted] = chains_.try_emplace({index, at.term}, chain);
    if (!inserted && known->second != chain) {
        return broken(raft_rule::matching, who, "logs differ in an entry of term " + words(at.term),
                      index);
    }
    if (inserted && !leads(who, at.term)) {
        // The node may have been elected and deposed between two observations.
        if (leaders_.contains(at.term) || !has_vote_quorum(who, at.term)) {
            return broken(raft_rule::one_leader, who,
                          "an entry was not created by the leader of its term", index);
        }
        check_new_leader(who, at.term);
        if (!ok()) return;
    }
    if (log.holds(index)) {
        check_overwrite(who, log, at, chain);
        log.truncate(index);
    }
    if (kind == entry_kind::membership && inserted) check_membership_change(who, log, at);
    const ghost_entry kept{at.term, chain, kind};
    if (batch.entries.empty()) batch.first = index;
    batch.entries.push_back(kept);
    log.append(kept);
    // The node has already left the entry's term, so observe() will not save its log for that term.
    if (inserted && at.term < node.memory.hard.term) leader_logs_[at.term] = log;
}

// An entry may overwrite only an uncommitted entry that differs from it.
inline void raft_rules::check_overwrite(node_id who, const ghost_log& log, log_id at, u64 chain) {
    const auto [first, term] = at;
    if (log.chain_at(first) == chain) {  // known bug 17 in tests/scenarios.md
        broken(raft_rule::superseded, who, "rewrites an entry that it already has", first);
    }
    if (first > committed() || committed_[first.value - 1].chain != log.chain_at(first)) return;
    // A node that has never replied to the leader that committed the entry may still follow a
    // deposed leader, as in Figure 8 of the paper. Its copy of the entry did not count towards the
    // commit.
    const term_t committer = commit_terms_[first.value - 1];
    if (term >= committer || nodes_[who].durable.hard.term >= committer) {
        broken(raft_rule::superseded, who, "a committed entry is overwritten", first);
    }
}

// A membership change requires that the previous change and an entry of the leader's term are both
// committed (known bugs 83, 84 in tests/scenarios.md). Otherwise a leader that saw neither entry
// could overwrite the change. The change must either enter a joint configuration of the old and new
// voters, or leave one.
inline void raft_rules::check_membership_change(node_id who, const ghost_log& log, log_id change) {
    const index_t at = change.index;
    if (log.members_at(log.last_index()) > committed()) {
        broken(raft_rule::changes, who, "the log has two uncommitted configurations", at);
    }
    if (commit_terms_.empty() || commit_terms_.back() < change.term) {
        broken(raft_rule::changes, who,
               "changes the configuration before committing an entry of its term", at);
    }
    const configuration& before = members_of(log);
    const configuration& after = configurations_.at({at, change.term});
    const auto voters = [](const configuration& of, member_role member::*half) {
        std::vector<node_id> all;
        for (const member& each : of.members) {
            if (each.*half == member_role::voter) all.push_back(each.id);
        }
        return all;
    };
    const auto kept = voters(after, after.joint ? &member::old_role : &member::role);
    if (!hears_all_) return;
    if (before.joint == after.joint || kept != voters(before, &member::role)) {
        broken(raft_rule::changes, who,
               "illegal configuration change from " + words(before) + " to " + words(after), at);
    }
}

inline void raft_rules::durable(node_id who, ticket upto) {
    ghost_node& node = nodes_[who];
    if (hears_all_ && upto > node.last_ticket) {
        broken(raft_rule::tickets, who,
               "a batch is reported durable although it was never submitted", upto);
    }
    while (!node.waiting.empty() && node.waiting.front().id <= upto) {
        const ghost_batch& batch = node.waiting.front();
        ++changes_;
        node.durable.keep(batch);
        if (batch.hard) {
            record_durable_vote(who, node.durable.hard);
            node.unrepaired.reset();  // A crash must not bring back an older vote.
        }
        // A node that repaired its log is fenced (restricted in voting) until the log again has
        // every acknowledged entry that can still be committed. Once a batch lifts the fence, the
        // logs from before the repair therefore no longer count as durable copies.
        if (batch.lifts) node.former.resize(node.replaced_disks);
        node.waiting.pop_front();
    }
}

inline void raft_rules::asked(node_id who, ghost_batch&& batch) {
    ghost_node& node = nodes_[who];
    // Recovery trusts commit_hint, the stored commit index, so it must not name an entry that a
    // crash can lose (known bug 33 in tests/scenarios.md).
    const index_t hint = node.memory.hard.commit_hint;
    if (hint > node.memory.log.last_index()) {
        broken(raft_rule::bounds, who, "commit_hint is past the end of the log", hint);
    }
    if (batch.hard && hint > committed()) {
        broken(raft_rule::quorum, who, "commit_hint names an uncommitted entry", hint);
    }
    if (ok()) node.waiting.push_back(std::move(batch));
}

}  // namespace testing

RAFTKIT_NAMESPACE_END
