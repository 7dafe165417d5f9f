#pragma once
// Part of testing/check/rules.hpp, which includes it: the rules for roles, terms, elections,
// commits and the configuration in effect.

#include <raftkit/testing/check/rules.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace testing {

inline void raft_rules::observe(node_id who, const core::status& now) {
    ghost_node& node = nodes_[who];
    const bool leads_now = now.role == role_kind::leader;
    const bool was_leader = node.seen && node.seen->role == role_kind::leader;
    const bool still_leads = was_leader && leads_now && node.seen->term == now.term;
    if (was_leader && !still_leads) save_leader_log(node);
    if (hears_all_) check_role(who, now);
    if (node.seen) check_monotonic(who, *node.seen, now);
    if (now.applied > now.commit) {
        broken(raft_rule::bounds, who,
               "the applied index exceeds commit index " + words(now.commit), now.applied);
    }
    if (now.commit > now.last) {
        broken(raft_rule::bounds, who, "the commit index exceeds last index " + words(now.last),
               now.commit);
    }
    if (leads_now && !still_leads) check_new_leader(who, now.term);
    const bool same_leader =
        node.seen && node.seen->term == now.term && node.seen->leader == now.leader;
    if (hears_all_ && now.leader && !same_leader && !leads(now.leader, now.term)) {
        broken(raft_rule::one_leader, who,
               "follows node " + words(now.leader) + ", which is not the leader", now.term);
    }
    // A leader may commit entries and then step down between two observations. It committed those
    // entries in the term in which it was the leader.
    const term_t term = was_leader && !still_leads ? node.seen->term : now.term;
    node.seen = now;
    if (leads_now || was_leader) advance_commit(who, now.commit, term);
    if (hears_all_ && now.commit > committed()) {
        broken(raft_rule::quorum, who, "has a commit index that no leader has reached", now.commit);
    }
}

inline void raft_rules::check_role(node_id who, const core::status& now) {
    const std::optional<core::status>& before = nodes_[who].seen;
    const bool leads_now = now.role == role_kind::leader;
    if (leads_now && now.leader != who) {
        broken(raft_rule::roles, who, "is the leader but follows node " + words(now.leader),
               now.term);
    }
    if (!before) {
        if (leads_now)
            broken(raft_rule::roles, who, "is the leader immediately after starting", now.term);
        return;
    }
    const bool same_term = before->term == now.term;
    if (before->role == role_kind::leader && leads_now && !same_term) {
        broken(raft_rule::roles, who, "remains the leader after its term changed", now.term);
    }
    const bool was_candidate =
        before->role == role_kind::candidate || before->role == role_kind::pre_candidate;
    if (same_term && !was_candidate && now.role == role_kind::candidate) {
        broken(raft_rule::roles, who, "becomes a candidate without starting a new term", now.term);
    }
}

inline void raft_rules::check_monotonic(node_id who, const core::status& before,
                                        const core::status& now) {
    const auto check_not_decreasing = [&](const char* rule, const char* what, auto was, auto is) {
        if (is < was) {
            broken(rule, who, std::string(what) + " fell to " + words(is) + " from " + words(was));
        }
    };
    check_not_decreasing(raft_rule::term_rises, "term", before.term, now.term);
    check_not_decreasing(raft_rule::rises, "commit index", before.commit, now.commit);
    check_not_decreasing(raft_rule::rises, "first index", before.first, now.first);
    // The applied and snapshot indexes are allowed to decrease when a snapshot turns out to be
    // corrupted. The applied index may decrease only if the state machine has not restored that
    // snapshot yet.
    const ghost_node& node = nodes_[who];
    const bool restores = node.applied < before.applied && before.applied <= node.suspect;
    if (before.applied != node.rotten && !restores)
        check_not_decreasing(raft_rule::rises, "applied index", before.applied, now.applied);
    if (before.snapshot != node.rotten && before.snapshot > node.suspect)
        check_not_decreasing(raft_rule::rises, "snapshot index", before.snapshot, now.snapshot);
}

inline void raft_rules::check_new_leader(node_id who, term_t term) {
    const auto [known, inserted] = leaders_.try_emplace(term, who);
    if (!inserted && known->second == who) {
        return broken(raft_rule::one_leader, who, "becomes the leader twice in one term", term);
    }
    if (!inserted) {
        return broken(raft_rule::one_leader, who,
                      "becomes the leader although node " + words(known->second) +
                          " was elected in the same term",
                      term);
    }
    if (nodes_[who].durable.hard.term < term || !has_durable_vote(who, term, who)) {
        broken(raft_rule::elected, who, "leads before its own vote is durable", term);
    }
    if (hears_all_ && !has_vote_quorum(who, term)) {
        broken(raft_rule::elected, who, "leads without the durable votes of a majority", term);
    }
    // Delayed votes can elect a leader in an old term. Such a leader needs only the entries that
    // were committed in earlier terms.
    std::size_t required = committed_.size();
    while (required > 0 && commit_terms_[required - 1] >= term) --required;
    const ghost_log& log = nodes_[who].memory.log;
    if (required == 0 || required <= log.base().index.value) return;
    if (!log.knows({required}) || log.chain_at({required}) != committed_[required - 1].chain) {
        broken(raft_rule::complete, who, "a leader lacks a committed entry", index_t{required});
    }
}

inline bool raft_rules::has_vote_quorum(node_id who, term_t term) const {
    return majority(members_of(nodes_.at(who).memory.log),
                    [&](node_id voter) { return has_durable_vote(voter, term, who); });
}

// A leader commits only entries that it submitted to its storage in an earlier step, so the
// checker's copy of its log already contains them.
inline void raft_rules::advance_commit(node_id who, index_t upto, term_t term) {
    const ghost_log& log = nodes_[who].memory.log;
    if (upto <= committed()) return;
    if (!log.holds(upto))
        return broken(raft_rule::bounds, who, "commits past the end of its log", upto);
    if (log.term_at(upto) != term) {  // Raft §5.4.2; known bug 16 in tests/scenarios.md
        broken(raft_rule::own_term, who, "commits an entry of an older term by counting replicas",
               upto);
    }
    configuration members = members_of(log);
    // In one step, a leader may commit a joint configuration (C_old,new), append C_new and commit
    // later entries, all before the checker has seen C_new. Once the joint configuration is
    // committed, a majority of the new voters is therefore enough.
    const index_t joint = members.joint ? members.index : upto;
    const bool in_snapshot = joint < log.base().index;  // a snapshot covers only committed entries
    if (in_snapshot ||
        (joint < upto && majority(members, has_durably(joint, log.chain_at(joint))))) {
        members.joint = false;
    }
    if (!majority(members, has_durably(upto, log.chain_at(upto)))) {
        broken(raft_rule::quorum, who, "commits without a durable majority", upto);
    }
    for (index_t index = committed().next(); index <= upto; index = index.next()) {
        if (!log.holds(index)) {
            return broken(raft_rule::complete, who, "commits an entry that is not in its log",
                          index);
        }
        ++changes_;
        committed_.push_back(log.at(index));
        commit_terms_.push_back(term);
        if (log.at(index).kind == entry_kind::membership)
            committed_membership_indexes_.push_back(index);
    }
}

inline void raft_rules::check_commit(node_id who) {
    const ghost_node& node = nodes_[who];
    if (!node.seen || !node.seen->commit) return;
    const index_t commit = node.seen->commit;
    if (commit > committed())
        return broken(raft_rule::quorum, who, "has a commit index that no leader has reached",
                      commit);
    const ghost_log& log = node.memory.log;
    if (log.knows(commit) && log.chain_at(commit) != committed_[commit.value - 1].chain) {
        broken(raft_rule::matching, who,
               "considers an entry committed that differs from the committed one", commit);
    }
}

inline void raft_rules::check_in_force(node_id who, const configuration& members) {
    const ghost_log& log = nodes_[who].memory.log;
    const index_t newest = log.members_at(log.last_index());
    // A node that joined without a bootstrap configuration has no configuration until it receives
    // its first membership entry.
    if (!newest && members.members.empty()) return;
    const configuration& truth = members_of(log);
    if (truth.joint == members.joint && truth.members == members.members) return;
    std::vector<member> expected = truth.members;
    std::string addresses;
    for (member& each : expected) {
        const member* const used = members.find(each.id);
        if (used == nullptr || used->address == each.address) continue;
        if (!newest && configured_addresses_.contains({each.id, used->address}))
            each.address = used->address;
        else
            addresses += ", and the address " + used->address + " instead of " + each.address;
    }
    if (truth.joint == members.joint && expected == members.members) return;
    broken(raft_rule::in_force, who,
           "uses the configuration " + words(members) + " instead of " + words(truth) + addresses,
           newest);
}

inline void raft_rules::save_leader_log(const ghost_node& node) {
    if (node.seen && node.seen->role == role_kind::leader) {
        leader_logs_[node.seen->term] = node.memory.log;
    }
}

inline const ghost_log* raft_rules::log_of_leader(term_t term) const {
    const auto former = leader_logs_.find(term);
    if (former != leader_logs_.end()) return &former->second;
    const auto leader = leaders_.find(term);
    return leader == leaders_.end() ? nullptr : &nodes_.at(leader->second).memory.log;
}

}  // namespace testing

RAFTKIT_NAMESPACE_END
