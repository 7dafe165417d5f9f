#pragma once
// What Raft promises (Figure 3 of the paper) and what the kit adds, as rules over ghost state
// outside the nodes. Each rule is written once, in the file of check/rules/ that is named after
// what happens; its text and number are in check/rules/names.hpp. Two judges feed them:
//
//   a simulated run:  check/safety.hpp         calls, with bodies, snapshots and messages at hand
//   a trace:          trace/checker.hpp        lines, which say less
//
// The numbers I-n are those of the kit's list of invariants:
//
//   I-1   election safety, one grant a (term, voter) over restarts
//   I-2   log matching
//   I-3   leader completeness
//   I-4   state machine safety, without gap, equal states
//   I-5   what was acknowledged stays durable, on a majority at every look
//   I-6   a snapshot is a prefix
//   I-7   one uncommitted configuration, and the newest one is in force
//   I-8   no command is executed twice; the rest of it is in real_time.hpp
//   I-9   what only rises
//   I-10  no compaction past a durable snapshot
//   I-12  bytes on their way, in memory, and not committed yet
//   I-14  nothing leaves after a failed write
//
// Nothing here asks a node for its opinion of these rules. The first violation is kept in words;
// later ones are usually its consequences.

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

class raft_rules {
public:
    explicit raft_rules(configuration bootstrap) {
        configurations_[{}] = std::move(bootstrap);
        chains_[{}] = 0;
    }

    // From now on every state, vote and configuration is reported, as the kit's own simulations and
    // traces do. Rules that need all of them are silent before.
    void hears_all() noexcept { hears_all_ = true; }

    bool ok() const noexcept { return rule_ == nullptr; }
    // "I-1 node 3: a second leader of a term that node 1 leads (term 2)"; empty: none.
    const std::string& violation() const noexcept { return violation_; }
    // One of raft_rule, and the violation without its number.
    const char* broken_rule() const noexcept { return rule_; }
    std::string_view what() const noexcept {
        return std::string_view(violation_).substr(violation_.find(' ') + 1);
    }

    index_t committed() const noexcept { return {committed_.size()}; }
    const ghost_node& of(node_id who) { return nodes_[who]; }
    // The newest committed one.
    const configuration& members_now() const { return committed_members(committed()); }
    // Whether a list that was committed behind that index has the node.
    bool is_named_after(index_t at, node_id who) const {
        for (const index_t each : committed_changes_) {
            if (each > at && committed_members(each).find(who) != nullptr) return true;
        }
        return false;
    }
    /// Whether a configuration at or below `last`, committed or not, names this directory.
    bool is_named_upto(index_t last, node_id who, u64 incarnation) const {
        return std::any_of(configurations_.begin(), configurations_.end(), [&](const auto& each) {
            const member* named = each.second.find(who);
            return each.first.first <= last && named != nullptr &&
                   same_directory(named->incarnation, incarnation);
        });
    }
    std::size_t terms_led() const noexcept { return leaders_.size(); }

    // --- rules/lives.hpp: starts, crashes, and what is on a disk after them
    void started(node_id who) { nodes_[who].up = true; }
    void crashed(node_id who);
    // What the node found on its disk, before it does anything.
    void recovered(node_id who, const hard_state& hard, log_id base, log_id last);
    // Likewise, of what damage left it: behind a fence it stands for all that it acknowledged.
    void repaired(node_id who, const hard_state& hard, log_id base, log_id last);
    // Only recovery shows whether a batch that changed nothing but the peer book was durable.
    void recovered_peers(node_id who, const peer_book& book) {
        ghost_disk& disk = nodes_[who].durable;
        disk.newcomer = book.newcomer;
        disk.met.clear();
        for (const auto& known : book.incarnations) disk.met.push_back(known.first);
    }
    // Something was destroyed on its disk: what is missing may be missed, never made up.
    void damaged(node_id who);
    // An empty disk took the place of the one that it had; later its removal is committed.
    void emptied(node_id who);
    /// The node's disk and the one that it had before were exchanged.
    void swapped(node_id who);
    /// The cluster begins with a backup that ends at `at`. Call it before any other event.
    void begins_from_backup(log_id at);
    void forgotten(node_id who) {
        ghost_node& node = nodes_[who];
        const auto disks = static_cast<std::ptrdiff_t>(std::exchange(node.replaced_disks, 0));
        node.former.erase(node.former.begin(), node.former.begin() + disks);
        ++changes_;
    }

    // --- rules/persisted.hpp: a batch for the disk, in pieces. First its reset, then its hard
    // state, then its entries, each with the content of the membership entries before it.
    ghost_batch ask(node_id who, ticket id);
    void ask_reset(node_id who, ghost_batch& batch, log_id at);
    void ask_hard(node_id who, ghost_batch& batch, const hard_state& after);
    void spell_members(node_id who, log_id at, configuration members);
    bool spelt(log_id at) const { return configurations_.contains({at.index, at.term}); }
    // `sum` is the hash of its body and kind.
    void ask_entry(node_id who, ghost_batch& batch, log_id at, entry_kind kind, u64 sum);
    void asked(node_id who, ghost_batch&& batch);
    // Durable from now on. Call it before the core is notified.
    void durable(node_id who, ticket upto);

    // --- rules/led.hpp: roles, terms, and commits by leaders
    void observe(node_id who, const core::status& now);
    // After its batch was announced: only then is the ghost of its log as new as its commit index.
    void check_commit(node_id who);
    // Likewise: the configuration that its core goes by.
    void check_in_force(node_id who, const configuration& members);

    // --- rules/promised.hpp: messages by which others count on this node
    void asks_for_votes(node_id who, term_t term);
    void grants(node_id who, node_id to, term_t term);
    void acknowledges(node_id who, node_id to, term_t term, index_t match);

    // --- rules/applied.hpp: machines and snapshots
    void applied(node_id who, log_id at, u64 sum);
    // Machines see commands only: barriers and membership entries pass by in silence.
    void pass_silent(node_id who, index_t upto);
    void published(node_id who, const snapshot_meta& meta);
    void removed(node_id who, snapshot_id id);
    // All that a store lists, when it is opened and when one of them was given up.
    void listed(node_id who, const std::vector<snapshot_meta>& all);
    void restored(node_id who, log_id at);
    // The disk damaged this snapshot, and the node does not know.
    void rotted(node_id who, snapshot_id id) { nodes_[who].rotten = id.at.index; }
    void compacting(node_id who, log_id upto);

protected:
    using place = std::pair<index_t, term_t>;

    // `at`: which index, term or ticket, or how many bytes.
    template <class At = index_t>
    void broken(const char* rule, node_id who, const std::string& what, At at = {}) {
        if (!ok()) return;
        rule_ = rule;
        violation_ = std::string(rule, std::string_view(rule).find(' ')) + " node " + words(who) +
                     ": " + what + place_of(at);
    }
    bool is_committed(log_id at) const noexcept {
        if (!at.index) return !at.term;
        return at.index <= committed() && committed_[at.index.value - 1].term == at.term;
    }
    bool leads(node_id who, term_t term) const {
        const auto leader = leaders_.find(term);
        return leader != leaders_.end() && leader->second == who;
    }
    void check_term_kept(node_id who, term_t term, const char* says);
    const configuration& committed_members(index_t upto) const;
    // Of the newest membership entry in the log.
    const configuration& members_of(const ghost_log& log) const;
    // Of one half of the configuration, or of each that it has.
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
    std::map<place, u64> chains_;         // I-2
    std::vector<ghost_entry> committed_;  // from index 1
    u64 changes_ = 0;                     // of what is committed, or durable at any node
    bool hears_all_ = false;

private:
    static std::string place_of(index_t at) { return at ? " at index " + words(at) : ""; }
    static std::string place_of(term_t at) { return " (term " + words(at) + ")"; }
    static std::string place_of(ticket at) { return " (ticket " + words(at) + ")"; }
    static std::string place_of(u64 bytes) { return " (" + std::to_string(bytes) + " bytes)"; }

    static bool same_vote(const hard_state& a, const hard_state& b) noexcept {
        return a.term == b.term && a.voted_for == b.voted_for;
    }
    static bool lacks_its_beginning(const ghost_node& node) noexcept;
    void replace_disk(node_id who, ghost_node next);
    void begin_with(node_id who, ghost_disk found, const hard_state& hard, index_t base);
    void keep_vote(node_id who, const hard_state& durable) {
        if (durable.voted_for) kept_votes_.emplace(durable.term, who, durable.voted_for);
    }
    void check_supersedes(node_id who, const ghost_log& log, log_id at, u64 chain);
    void check_change(node_id who, const ghost_log& log, log_id change);
    void check_role(node_id who, const core::status& now);
    void check_rising(node_id who, const core::status& before, const core::status& now);
    void check_leader(node_id who, term_t term);
    void advance_commit(node_id who, index_t upto, term_t term);
    bool voted(node_id who, term_t term, node_id whom) const {
        return kept_votes_.contains({term, who, whom});
    }
    bool elected(node_id who, term_t term) const;
    void keep_leader_log(const ghost_node& node);
    const ghost_log* log_of_leader(term_t term) const;
    void add_snapshot(node_id who, const snapshot_meta& meta);

    const char* rule_ = nullptr;
    std::string violation_;
    std::map<term_t, node_id> leaders_;  // I-1; never forgotten
    // I-1: the candidate to which (term, voter) was granted, and the votes that are durable.
    std::map<std::pair<term_t, node_id>, node_id> grants_;
    std::set<std::tuple<term_t, node_id, node_id>> kept_votes_;
    std::map<node_id, ghost_node> previous_disks_;
    std::map<term_t, ghost_log> leader_logs_;  // of terms that are over
    std::map<place, configuration> configurations_;
    std::vector<term_t> committed_by_;  // the term of the leader; never falls
    std::vector<index_t> committed_changes_;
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
    for (auto each = committed_changes_.rbegin(); each != committed_changes_.rend(); ++each) {
        if (*each <= upto) return configurations_.at({*each, committed_[each->value - 1].term});
    }
    return configurations_.at({});
}

// Else that of the snapshot it begins with, else the first of all.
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
