#pragma once
// Part of testing/check/rules.hpp, which includes it: the rules for crashes, disk replacement and
// recovery.

#include <raftkit/testing/check/rules.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace testing {

inline void raft_rules::crashed(node_id who) {
    ghost_node& node = nodes_[who];
    save_leader_log(node);
    node.up = false;
    node.failed = false;
    node.last_ticket = {};
    node.seen.reset();
    node.applied = {};
    // A corrupted snapshot stays marked across restarts for as long as the node still has it.
    const bool still_there =
        std::any_of(node.snapshots.begin(), node.snapshots.end(),
                    [&](const snapshot_meta& each) { return each.id.at.index == node.rotten; });
    if (!still_there) node.rotten = {};
}

inline void raft_rules::damaged(node_id who) {
    ghost_node& node = nodes_[who];
    node.damaged = true;
    node.suspect = std::max(node.suspect, node.newest_snapshot());
    if (!node.rotten) node.rotten = node.newest_snapshot();
}

inline void raft_rules::emptied(node_id who) { replace_disk(who, {}); }

// Raft treats two data directories with the same node id as two servers, so each of them may vote
// in the same term.
inline void raft_rules::swapped(node_id who) {
    replace_disk(who, std::move(previous_disks_[who]));
    std::erase_if(grants_, [who](const auto& each) { return each.first.second == who; });
}

inline void raft_rules::replace_disk(node_id who, ghost_node next) {
    ghost_node& node = nodes_[who];
    save_leader_log(node);
    // A batch that was in flight at the crash may have reached the disk that is being replaced.
    next.held = std::max({node.held, node.memory.log.last_index(), node.durable.log.last_index(),
                          node.newest_snapshot()});
    next.former = std::exchange(node.former, {});
    next.former.push_back(node.durable.log);
    next.replaced_disks = next.former.size();
    previous_disks_[who] = std::exchange(node, std::move(next));
    ++changes_;
}

inline void raft_rules::begins_from_backup(log_id at) {
    const u64 chain = entry_chain(0, at, 0);
    committed_.assign(at.index.value, {at.term, chain, entry_kind::barrier});
    commit_terms_.assign(at.index.value, at.term);
    chains_[{at.index, at.term}] = chain;
}

inline void raft_rules::recovered(node_id who, const hard_state& hard, log_id base, log_id last) {
    ghost_node& node = nodes_[who];
    std::optional<ghost_disk> found = node.front_that([&](const ghost_disk& disk) {
        const bool same_base = disk.log.base().index <= base.index &&
                               base.index <= std::max(node.compacted, disk.log.base().index) &&
                               disk.log.term_at(base.index) == base.term;
        return same_vote(disk.hard, hard) && same_base && disk.log.last() == last;
    });
    if (!found) {
        const ghost_disk& kept = node.durable;
        return broken(raft_rule::durable, who,
                      "recovered term " + words(hard.term) + " vote " + words(hard.voted_for) +
                          " base " + words(base) + " last " + words(last) +
                          ", but the durable state was term " + words(kept.hard.term) + " vote " +
                          words(kept.hard.voted_for) + " last " + words(kept.log.last()) +
                          " with " + std::to_string(node.waiting.size()) + " batches in flight");
    }
    restart_from(who, std::move(*found), hard, base.index);
}

// Corruption is allowed to lose the most recent writes, but it must not lose a vote or add data.
// The repaired log is either an earlier state of the log, or an empty log whose base is a snapshot
// or index 0.
inline void raft_rules::repaired(node_id who, const hard_state& hard, log_id base, log_id last) {
    ghost_node& node = nodes_[who];
    if (!node.damaged) {
        return broken(raft_rule::durable, who, "repairs a disk that was not corrupted", last.index);
    }
    const auto known = chains_.find({last.index, last.term});
    const bool is_empty_log = base == last && known != chains_.end();
    const auto fits = [&](const ghost_disk& disk) {
        return same_vote(disk.hard, hard) && (is_empty_log || disk.once(base, last) != nullptr);
    };
    std::optional<ghost_disk> found = node.front_that(fits);
    if (!found && node.unrepaired && fits(*node.unrepaired)) found = node.unrepaired;
    if (!found) {
        return broken(raft_rule::durable, who,
                      "a repair produced a state that the node never had: term " +
                          words(hard.term) + " vote " + words(hard.voted_for) + " last " +
                          words(last));
    }
    node.held = std::max(node.held, found->log.last_index());
    node.former.push_back(found->log);
    if (defers_repairs_ && !node.unrepaired) node.unrepaired = found;
    found->go_on_from(base, last, is_empty_log ? known->second : 0);
    restart_from(who, std::move(*found), hard, base.index);
}

inline void raft_rules::restart_from(node_id who, ghost_disk found, const hard_state& hard,
                                     index_t base) {
    ghost_node& node = nodes_[who];
    if (hard.commit_hint > found.log.last_index()) {
        broken(raft_rule::bounds, who, "recovered a commit_hint past the end of the log",
               hard.commit_hint);
    }
    found.hard.commit_hint = hard.commit_hint;  // recovering an older hint is harmless
    node.durable = found;
    record_durable_vote(who, hard);
    node.memory = std::move(found);
    node.waiting.clear();
    node.last_ticket = {};
    node.compacted = base;  // a compaction that did not reach the disk has no effect
    node.up = true;
    ++changes_;
}

}  // namespace testing

RAFTKIT_NAMESPACE_END
