#pragma once
// Raft's safety properties (Figure 3 of the paper) and raftkit's own invariants, checked against
// ghost state: a model of each node's log and disk that the checker keeps outside the nodes. Each
// rule is implemented once, in the file under check/rules/ for the event that triggers it.
// check/rules/names.hpp has the text and number of each rule. Two front ends report events:
//
//   check/safety.hpp    in a simulated run, with access to entries, snapshots and messages
//   trace/checker.hpp   from the lines of a trace, which carry less detail
//
// The labels I-n are the numbers of raftkit's invariants:
//
//   I-1   election safety; a voter grants one vote per term, even across restarts
//   I-2   log matching
//   I-3   leader completeness
//   I-4   state machine safety: entries are applied without gaps and produce equal states
//   I-5   acknowledged entries stay durable on a majority at all times
//   I-6   a snapshot covers a prefix of the committed log
//   I-7   at most one configuration is uncommitted, and the latest one is in effect
//   I-8   no command is executed twice (real_time.hpp checks the rest of linearizability)
//   I-9   the term and the first, commit and applied indexes never decrease
//   I-10  the log is never compacted past the newest durable snapshot
//   I-12  bytes in flight, in memory and uncommitted stay within their limits
//   I-14  a node sends no message after a failed write
//
// The checker never relies on a node's own verdict. It records only the first violation, because
// later ones are usually consequences of the first.

#include <map>
#include <set>
#include <string>
#include <string_view>
#include <tuple>
#include <utility>

#include <raftkit/core/configuration.hpp>
#include <raftkit/testing/check/ghost_node.hpp>
#include <raftkit/testing/check/rules/names.hpp>
#include <raftkit/testing/words.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace testing {

/// Checks a stream of events from all nodes of one cluster against Raft's safety properties and
/// raftkit's own invariants, which testing/README.md lists.
///
/// Not thread-safe. An event that violates a rule does not throw: it makes `ok()` return false.
class raft_rules {
public:
    /// Creates a checker for a cluster whose initial configuration is `bootstrap`.
    explicit raft_rules(configuration bootstrap) {
        configurations_[{}] = std::move(bootstrap);
        chains_[{}] = 0;
    }

    /// Declares that the caller will report every status, vote and configuration, as raftkit's own
    /// simulations and traces do. This enables the rules that are valid only if no event is
    /// missing.
    void hears_all() noexcept { hears_all_ = true; }

    /// Declares that the operator has configured another address for a founder. A node with an
    /// empty data directory may then have that address in its bootstrap configuration.
    void on_address_configured(node_id founder, const std::string& address) {
        configured_addresses_.emplace(founder, address);
    }

    /// Returns true if no rule has been violated.
    bool ok() const noexcept { return violated_rule_ == nullptr; }
    /// Returns the first violation, such as "I-1 node 3: becomes the leader twice in one term (term
    /// 2)", or an empty string if there is none.
    const std::string& violation() const noexcept { return violation_; }
    /// Returns the `raft_rule` constant of the first violation, or null if there is none.
    const char* broken_rule() const noexcept { return violated_rule_; }
    /// Returns `violation()` without the leading invariant number.
    std::string_view what() const noexcept {
        return std::string_view(violation_).substr(violation_.find(' ') + 1);
    }

    /// Returns the highest index that any leader has committed.
    index_t committed() const noexcept { return {committed_.size()}; }
    /// Returns the ghost state of node `who`, which is the checker's model of its log and disk.
    const ghost_node& of(node_id who) { return nodes_[who]; }
    /// Returns the latest committed configuration.
    const configuration& members_now() const { return committed_members(committed()); }
    /// Returns true if a configuration committed after index `at` lists node `who`.
    bool is_named_after(index_t at, node_id who) const {
        for (const index_t each : committed_membership_indexes_) {
            if (each > at && committed_members(each).find(who) != nullptr) return true;
        }
        return false;
    }
    /// Returns true if a configuration at or below index `last`, committed or not, lists node `who`
    /// with the data directory that `incarnation` identifies.
    bool is_named_upto(index_t last, node_id who, u64 incarnation) const {
        return std::any_of(configurations_.begin(), configurations_.end(), [&](const auto& each) {
            const member* named = each.second.find(who);
            return each.first.first <= last && named != nullptr &&
                   same_directory(named->incarnation, incarnation);
        });
    }
    /// Returns true if a configuration, committed or not, lists that directory as the voter `who`.
    bool was_named_as_voter(node_id who, u64 incarnation) const {
        for (const auto& [position, members] : configurations_) {
            if (members.votes(who) && same_directory(members.find(who)->incarnation, incarnation))
                return true;
        }
        return false;
    }
    /// Returns the number of terms in which a leader was elected.
    std::size_t terms_led() const noexcept { return leaders_.size(); }

    // --- rules/lives.hpp: starts, crashes and recovery
    /// Records that the node is running.
    void started(node_id who) { nodes_[who].up = true; }
    /// Records that the node crashed and lost its volatile state.
    void crashed(node_id who);
    /// Checks the state that the node recovered from its disk. Call it before the node acts.
    void recovered(node_id who, const hard_state& hard, log_id base, log_id last);
    /// Checks the state that the node recovered by repairing a corrupted disk. The node is then
    /// fenced: its voting is restricted until it has caught up (rule R1 in core/README.md). During
    /// that time, the entries that it acknowledged and then lost still count as durable.
    void repaired(node_id who, const hard_state& hard, log_id base, log_id last);
    /// Declares that a crash may undo a repair until repair_became_durable() is called, as it may
    /// in a shared log.
    void expect_deferred_repairs() noexcept { defers_repairs_ = true; }
    void repair_became_durable(node_id who) { nodes_[who].unrepaired.reset(); }
    /// Records the recovered peer book, which lists the data directories of the peers that the node
    /// has met. If a batch changed nothing but the peer book, only recovery shows whether that
    /// batch was durable.
    void recovered_peers(node_id who, const peer_book& book) {
        ghost_disk& disk = nodes_[who].durable;
        disk.newcomer = book.newcomer;
        disk.met.clear();
        for (const auto& known : book.incarnations) disk.met.push_back(known.first);
    }
    /// Records that the node's disk was corrupted. From now on the node is allowed to lose data,
    /// but it must not recover data that it never had.
    void damaged(node_id who);
    /// Records that the node's disk was replaced by an empty one. The acknowledgements of the old
    /// disk count until `forgotten()` is called.
    void emptied(node_id who);
    /// Records that the node's current disk and its previous disk were exchanged.
    void swapped(node_id who);
    /// Records that the cluster starts from a backup that ends at `at`. Call it before any other
    /// event.
    void begins_from_backup(log_id at);
    /// Records that the cluster has committed the removal of the member that used the node's
    /// earlier disks. The entries acknowledged from those disks no longer count as durable.
    void forgotten(node_id who) {
        ghost_node& node = nodes_[who];
        const auto disks = static_cast<std::ptrdiff_t>(std::exchange(node.replaced_disks, 0));
        node.former.erase(node.former.begin(), node.former.begin() + disks);
        ++changes_;
    }

    // --- rules/persisted.hpp: batches that a node submits to its storage. Report each batch in
    // this order: ask(), ask_reset(), ask_hard(), ask_entry(), asked(). Omit the parts it lacks.
    /// Begins the report of the batch with ticket `id`.
    ghost_batch ask(node_id who, ticket id);
    /// Adds to `batch` a reset, which discards the log and makes `at` its base.
    void ask_reset(node_id who, ghost_batch& batch, log_id at);
    /// Adds a new hard state to `batch`.
    void ask_hard(node_id who, ghost_batch& batch, const hard_state& after);
    /// Records the configuration in the membership entry `at`. Call it before `ask_entry()`.
    void spell_members(node_id who, log_id at, configuration members);
    /// Returns true if `spell_members()` has been called for the entry `at`.
    bool spelt(log_id at) const { return configurations_.contains({at.index, at.term}); }
    /// Adds an entry to `batch`. `sum` is the hash of the entry's body and kind.
    void ask_entry(node_id who, ghost_batch& batch, log_id at, entry_kind kind, u64 sum);
    /// Completes the report of `batch`, which is in flight until `durable()` covers its ticket.
    void asked(node_id who, ghost_batch&& batch);
    /// Records that all batches up to ticket `upto` are durable. Call it before the node's Raft
    /// core learns that they are durable.
    void durable(node_id who, ticket upto);

    // --- rules/led.hpp: roles, terms and commits
    /// Checks the node's current status against its previous status and against the other nodes.
    void observe(node_id who, const core::status& now);
    /// Checks the node's commit index. Call it after the node's pending batch has been reported,
    /// because until then the checker's copy of the log may end before the commit index.
    void check_commit(node_id who);
    /// Checks that `members`, the configuration that the core uses, is the latest one in its log.
    /// Call it after the node's pending batch has been reported.
    void check_in_force(node_id who, const configuration& members);

    // --- rules/promised.hpp: messages that other nodes rely on
    /// Checks that a candidate's own vote is durable before it sends RequestVote.
    void asks_for_votes(node_id who, term_t term);
    /// Checks that a vote granted to node `to` is durable and is the node's only vote in `term`.
    void grants(node_id who, node_id to, term_t term);
    /// Checks that the entries that an AppendEntries reply acknowledges are durable and match the
    /// leader's log.
    void acknowledges(node_id who, node_id to, term_t term, index_t match);

    // --- rules/applied.hpp: state machines and snapshots
    /// Checks that the applied entry is the next committed one. `sum` is the hash of the entry's
    /// body and kind.
    void applied(node_id who, log_id at, u64 sum);
    /// Advances the node's applied index past barriers (no-op entries) and membership entries, but
    /// not beyond `upto`. No event reports that those entries were applied, because a state machine
    /// receives only commands.
    void pass_silent(node_id who, index_t upto);
    /// Checks that a newly published snapshot covers only committed entries.
    void published(node_id who, const snapshot_meta& meta);
    /// Checks that a remaining snapshot still covers the log's base after snapshot `id` is removed.
    void removed(node_id who, snapshot_id id);
    /// Replaces the node's known snapshots with `all`. Call it when the snapshot store is opened
    /// and after the node has abandoned a snapshot.
    void listed(node_id who, const std::vector<snapshot_meta>& all);
    /// Checks a restore of the state machine from the snapshot that ends at `at`.
    void restored(node_id who, log_id at);
    /// Records that snapshot `id` is corrupted on disk and that the node has not noticed yet.
    void rotted(node_id who, snapshot_id id) { nodes_[who].rotten = id.at.index; }
    /// Checks that the entries up to `upto` are applied and covered by a durable snapshot.
    void compacting(node_id who, log_id upto);

protected:
    using place = std::pair<index_t, term_t>;

    // Records a violation, unless one is recorded already. `at` is the index, term, ticket or byte
    // count to show in the message.
    template <class At = index_t>
    void broken(const char* rule, node_id who, const std::string& what, At at = {}) {
        if (!ok()) return;
        violated_rule_ = rule;
        violation_ = std::string(rule, std::string_view(rule).find(' ')) + " node " + words(who) +
                     ": " + what + position_text(at);
    }
    bool is_committed(log_id at) const noexcept {
        if (!at.index) return !at.term;
        return at.index <= committed() && committed_[at.index.value - 1].term == at.term;
    }
    bool leads(node_id who, term_t term) const {
        const auto leader = leaders_.find(term);
        return leader != leaders_.end() && leader->second == who;
    }
    void check_term_kept(node_id who, term_t term, const char* action);
    const configuration& committed_members(index_t upto) const;
    // Returns the configuration in effect at the end of `log`.
    const configuration& members_of(const ghost_log& log) const;
    // Returns true if `have` holds for a majority of the voters. `half` selects the new voters
    // (`role`) or the old voters (`old_role`) of a joint configuration. The overload without `half`
    // requires a majority of both sets if the configuration is joint.
    template <class Have>
    static bool majority(const configuration& of, member_role member::*half, Have have);
    template <class Have>
    static bool majority(const configuration& of, Have have) {
        return majority(of, &member::role, have) &&
               (!of.joint || majority(of, &member::old_role, have));
    }
    auto has_durably(index_t at, u64 chain) const {
        return [this, at, chain](node_id who) {
            const auto node = nodes_.find(who);
            return node != nodes_.end() && node->second.holds_durably(at, chain);
        };
    }

    std::map<node_id, ghost_node> nodes_;
    // The hash of the log up to each (index, term), for checking log matching.
    std::map<place, u64> chains_;
    std::vector<ghost_entry> committed_;  // element 0 is the entry at index 1
    u64 changes_ = 0;                     // counts changes to committed or durable state
    bool hears_all_ = false;

private:
    static std::string position_text(index_t at) { return at ? " at index " + words(at) : ""; }
    static std::string position_text(term_t at) { return " (term " + words(at) + ")"; }
    static std::string position_text(ticket at) { return " (ticket " + words(at) + ")"; }
    static std::string position_text(u64 bytes) { return " (" + std::to_string(bytes) + " bytes)"; }

    static bool same_vote(const hard_state& a, const hard_state& b) noexcept {
        return a.term == b.term && a.voted_for == b.voted_for;
    }
    static bool lacks_base_snapshot(const ghost_node& node) noexcept;
    void replace_disk(node_id who, ghost_node next);
    void restart_from(node_id who, ghost_disk found, const hard_state& hard, index_t base);
    void record_durable_vote(node_id who, const hard_state& durable) {
        if (durable.voted_for) durable_votes_.emplace(durable.term, who, durable.voted_for);
    }
    void check_overwrite(node_id who, const ghost_log& log, log_id at, u64 chain);
    void check_membership_change(node_id who, const ghost_log& log, log_id change);
    void check_role(node_id who, const core::status& now);
    void check_monotonic(node_id who, const core::status& before, const core::status& now);
    void check_new_leader(node_id who, term_t term);
    void advance_commit(node_id who, index_t upto, term_t term);
    bool has_durable_vote(node_id who, term_t term, node_id whom) const {
        return durable_votes_.contains({term, who, whom});
    }
    bool has_vote_quorum(node_id who, term_t term) const;
    void save_leader_log(const ghost_node& node);
    const ghost_log* log_of_leader(term_t term) const;
    void add_snapshot(node_id who, const snapshot_meta& meta);

    const char* violated_rule_ = nullptr;
    std::string violation_;
    std::map<term_t, node_id> leaders_;  // the leader of every term so far
    // The votes, for checking election safety. grants_ maps (term, voter) to the candidate that
    // received the vote. durable_votes_ holds each durable vote as (term, voter, candidate).
    std::map<std::pair<term_t, node_id>, node_id> grants_;
    std::set<std::tuple<term_t, node_id, node_id>> durable_votes_;
    std::map<node_id, ghost_node> previous_disks_;
    bool defers_repairs_ = false;
    std::map<term_t, ghost_log> leader_logs_;  // the final log of each former leader
    std::map<place, configuration> configurations_;
    std::set<std::pair<node_id, std::string>> configured_addresses_;
    std::vector<term_t> commit_terms_;  // the term in which each entry was committed; ascending
    std::vector<index_t> committed_membership_indexes_;
};

template <class Have>
bool raft_rules::majority(const configuration& of, member_role member::*half, Have have) {
    u32 voters = 0, with = 0;
    for (const member& each : of.members) {
        if (each.*half != member_role::voter) continue;
        ++voters;
        with += have(each.id) ? 1 : 0;
    }
    return with * 2 > voters;
}

inline const configuration& raft_rules::committed_members(index_t upto) const {
    for (auto each = committed_membership_indexes_.rbegin();
         each != committed_membership_indexes_.rend(); ++each) {
        if (*each <= upto) return configurations_.at({*each, committed_[each->value - 1].term});
    }
    return configurations_.at({});
}

// A log without a membership entry uses the configuration of its base snapshot, or the bootstrap
// configuration if it has no snapshot.
inline const configuration& raft_rules::members_of(const ghost_log& log) const {
    const index_t at = log.members_at(log.last_index());
    if (at == log.base().index) return committed_members(at);
    return configurations_.at({at, log.term_at(at)});
}

}  // namespace testing

RAFTKIT_NAMESPACE_END

#include <raftkit/testing/check/rules/applied.hpp>
#include <raftkit/testing/check/rules/led.hpp>
#include <raftkit/testing/check/rules/lives.hpp>
#include <raftkit/testing/check/rules/persisted.hpp>
#include <raftkit/testing/check/rules/promised.hpp>
