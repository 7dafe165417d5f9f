#pragma once
// Bodies of testing/check/safety.hpp: states of machines, and replies to clients. Included by it.

#include <raftkit/testing/check/safety.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace testing {

inline void safety::applied_command(node_id who, const entry_view& entry) {
    pass_silent(who, entry.at.index.previous());
    applied(who, entry);
    execute(who, cached_hash(entry), entry.at.index);
}

inline void safety::applied_framed(node_id who, const entry_view& entry) {
    pass_silent(who, entry.at.index.previous());
    applied(who, entry);
    framed_.try_emplace(entry.at.index.value);
}

inline void safety::executes(node_id who, index_t at, byte_span command) {
    framed_[at.value].executed = true;
    execute(who, cached_hash(recent_commands_, at, command), at, raft_rule::once);
}

inline void safety::remembers(node_id who, index_t at, u64 table) {
    std::optional<u64>& known = framed_[at.value].table;
    if (known.value_or(table) != table)
        broken(raft_rule::once, who, "the deduplication tables differ", at);
    known = table;
}

// Every request of a simulation has a body of its own, and only those with a key are sent twice.
inline void safety::execute(node_id who, u64 what, index_t at, const char* rule) {
    const auto [known, fresh] = executed_.try_emplace(what, at);
    if (!fresh && known->second != at) {
        broken(rule, who,
               "executes a command twice, first at " + words(known->second) + " and again", at);
    }
}

inline void safety::replaced(node_id who, log_id at, u64 name, u64 digest_now) {
    pass_silent(who, at.index);
    const bool decided =
        at.index <= committed() && committed_[at.index.value - 1].kind == entry_kind::replacement;
    if (!decided || nodes_[who].applied != at.index)
        return broken(raft_rule::machine, who,
                      "replaces its state without a committed replacement entry", at.index);
    digest(who, at.index, digest_now);
    execute(who, name, at.index);
}

inline void safety::check_applied(node_id who) {
    const ghost_node& node = nodes_[who];
    // Until its snapshot is restored a core calls applied what lies below its log.
    if (!node.seen || node.seen->applied < node.seen->first) return;
    pass_silent(who, node.seen->applied);
    if (node.applied < node.seen->applied) {
        broken(raft_rule::machine, who,
               "reports an entry as applied that its state machine has not received",
               node.seen->applied);
    }
}

inline void safety::digest(node_id who, index_t at, u64 value) {
    if (digests_.size() <= at.value) digests_.resize(at.value + 1);
    auto& [known, is_known] = digests_[at.value];
    if (is_known && known != value) broken(raft_rule::machine, who, "states differ", at);
    known = value;
    is_known = true;
}

inline void safety::acknowledged(node_id who, log_id at) {
    if (nodes_[who].failed && at.index > nodes_[who].applying)
        broken(raft_rule::silence, who, "acknowledges after a failed write", at.index);
    if (!is_committed(at))  // known bug 31
        return broken(raft_rule::quorum, who, "acknowledges an uncommitted entry", at.index);
    acknowledged_ = std::max(acknowledged_, at.index);
}

// The client knows what it asked for: the reply must be of that command and of no other (known bug
// 31).
inline void safety::acknowledged_command(node_id who, index_t at, byte_span body) {
    if (at > committed())
        return broken(raft_rule::quorum, who, "acknowledges an uncommitted entry", at);
    const ghost_entry& truth = committed_[at.value - 1];
    const u64 before = at.value > 1 ? committed_[at.value - 2].chain : 0;
    const entry_view mine{{at, truth.term}, entry_kind::command, body};
    const auto executed = executed_.find(cached_hash(mine));
    const bool its_own = framed_.contains(at.value)
                             ? executed != executed_.end() && executed->second == at
                             : truth.chain == entry_chain(before, mine.at, cached_sum(mine));
    if (!its_own)
        return broken(raft_rule::machine, who,
                      "answers a command with the reply to another command", at);
    acknowledged(who, {at, truth.term});
}

inline void safety::stored(node_id who, log_id at, index_t command, u64 digest_now) {
    for (index_t next = command.next(); next <= std::min(at.index, committed());
         next = next.next()) {
        const auto framed = framed_.find(next.value);
        const bool passed_over = framed != framed_.end() && !framed->second.executed;
        if (committed_[next.value - 1].kind == entry_kind::command && !passed_over)
            return broken(raft_rule::snapshots, who, "a snapshot lacks a command", next);
    }
    if (command) digest(who, command, digest_now);
}

}  // namespace testing

RAFTKIT_NAMESPACE_END
