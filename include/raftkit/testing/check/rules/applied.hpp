#pragma once
// Part of testing/check/rules.hpp, which includes it: the rules for applied entries, snapshots and
// log compaction.

#include <raftkit/testing/check/rules.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace testing {

inline void raft_rules::applied(node_id who, log_id at, u64 sum) {
    ghost_node& node = nodes_[who];
    const index_t index = at.index;
    if (index != node.applied.next()) {  // known bug 32 in tests/scenarios.md
        return broken(raft_rule::machine, who,
                      "applies an entry out of order, after entry " + words(node.applied), index);
    }
    if (index > committed())
        return broken(raft_rule::machine, who, "applies an uncommitted entry", index);
    // If a crash could still lose this entry, a snapshot that covers it would be ahead of the log.
    if (index > node.durable.log.last_index())
        broken(raft_rule::machine, who, "applies an entry that is not durable on this node", index);
    const ghost_entry& truth = committed_[index.value - 1];
    const u64 before = index.value > 1 ? committed_[index.value - 2].chain : 0;
    const u64 chain = entry_chain(before, at, sum);
    if (truth.term != at.term || truth.chain != chain)
        return broken(raft_rule::machine, who,
                      "applies an entry that differs from the committed one", index);
    node.applied = index;
}

inline void raft_rules::pass_silent(node_id who, index_t upto) {
    ghost_node& node = nodes_[who];
    while (node.applied < upto && node.applied < committed()) {
        if (committed_[node.applied.value].kind == entry_kind::command) return;
        node.applied = node.applied.next();
    }
}

inline void raft_rules::published(node_id who, const snapshot_meta& meta) {
    const index_t at = meta.id.at.index;
    add_snapshot(who, meta);
    if (meta.origin != snapshot_origin::captured) return;
    pass_silent(who, at);
    if (hears_all_ && at > nodes_[who].applied)
        broken(raft_rule::snapshots, who,
               "a snapshot covers entries that the state machine has not applied", at);
}

// Idempotent, because a reopened store lists its snapshots again.
inline void raft_rules::add_snapshot(node_id who, const snapshot_meta& meta) {
    ghost_node& node = nodes_[who];
    const index_t at = meta.id.at.index;
    if (node.snapshot(meta.id) != nullptr) return;
    if (at > committed())
        return broken(raft_rule::snapshots, who, "a snapshot covers uncommitted entries", at);
    if (!is_committed(meta.id.at)) {
        return broken(raft_rule::snapshots, who,
                      "a snapshot has the wrong term " + words(meta.id.at.term), at);
    }
    node.snapshots.push_back(meta);
}

// Returns true if no snapshot covers the base of the log. A node whose disk was corrupted may have
// lost that snapshot, so the result is false if the base is no later than the newest snapshot that
// the node had at the time of the corruption.
inline bool raft_rules::lacks_base_snapshot(const ghost_node& node) noexcept {
    const index_t begins = std::max(node.compacted, node.durable.log.base().index);
    return node.newest_snapshot() < begins && (!node.damaged || begins > node.suspect);
}

inline void raft_rules::removed(node_id who, snapshot_id id) {
    ghost_node& node = nodes_[who];
    std::erase_if(node.snapshots, [id](const snapshot_meta& each) { return each.id == id; });
    // A remaining snapshot must cover the base of the log, or the node cannot rebuild its state
    // (known bugs 51, 64 in tests/scenarios.md).
    if (lacks_base_snapshot(node)) {
        broken(raft_rule::compaction, who, "removed the snapshot that its log begins with",
               id.at.index);
    }
}

inline void raft_rules::listed(node_id who, const std::vector<snapshot_meta>& all) {
    ghost_node& node = nodes_[who];
    node.snapshots.clear();
    for (const snapshot_meta& each : all) add_snapshot(who, each);
    if (lacks_base_snapshot(node)) {
        broken(raft_rule::compaction, who, "lost the snapshot that its log begins with",
               std::max(node.compacted, node.durable.log.base().index));
    }
}

inline void raft_rules::restored(node_id who, log_id at) {
    ghost_node& node = nodes_[who];
    if (at.index < node.applied)
        broken(raft_rule::rises, who, "a restore moves the state backwards", at.index);
    if (!is_committed(at))
        broken(raft_rule::snapshots, who, "restores uncommitted entries", at.index);
    node.applied = at.index;
}

inline void raft_rules::compacting(node_id who, log_id upto) {
    ghost_node& node = nodes_[who];
    const index_t at = upto.index;
    if (at > node.newest_snapshot()) {  // known bugs 43, 44 in tests/scenarios.md
        broken(raft_rule::compaction, who, "compacts past the newest durable snapshot", at);
    }
    pass_silent(who, at);
    if (at > node.applied) broken(raft_rule::compaction, who, "compacts unapplied entries", at);
    if (!node.memory.log.knows(at) || node.memory.log.term_at(at) != upto.term) {
        broken(raft_rule::compaction, who, "compacts up to an entry that is not in its log", at);
    }
    node.compacted = std::max(node.compacted, at);
}

}  // namespace testing

RAFTKIT_NAMESPACE_END
