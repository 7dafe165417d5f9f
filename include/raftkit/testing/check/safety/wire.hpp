#pragma once
// Bodies of testing/check/safety.hpp: messages as they leave a node. Included by it.

#include <raftkit/testing/check/safety.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace testing {

inline void safety::sending(node_id from, const envelope& mail) {
    const ghost_node& node = nodes_[from];
    if (!node.up) broken(raft_rule::silence, from, "sends a message while it is down");
    if (node.failed) broken(raft_rule::silence, from, "sends a message after a failed write");
    const raftkit::detail::overloaded check{
        [&](const vote_request& request) {
            if (!request.pre) asks_for_votes(from, request.term);
        },
        [&](const vote_reply& vote) {
            if (vote.pre) return;
            check_term_kept(from, vote.term, "answers RequestVote");
            if (vote.granted) grants(from, mail.peer, vote.term);
        },
        [&](const append_request& append) { check_append(from, append); },
        [&](const append_reply& reply) {
            check_term_kept(from, reply.term, "answers AppendEntries");
            if (!reply.rejected && reply.match)
                acknowledges(from, mail.peer, reply.term, reply.match);
        },
        [&](const timeout_now& now) {
            if (leads(from, now.term)) return;
            broken(raft_rule::one_leader, from, "sends TimeoutNow without being the leader",
                   now.term);
        },
        [&](const snapshot_done& done) { check_done(from, done); },
        raftkit::detail::ignoring<introduce, snapshot_offer>{}};
    raftkit::detail::dispatch(mail.body, check);
}

inline void safety::check_append(node_id from, const append_request& append) {
    if (!leads(from, append.term))
        return broken(raft_rule::one_leader, from, "sends AppendEntries without being the leader",
                      append.term);
    if (append.commit > committed())
        broken(raft_rule::quorum, from, "AppendEntries announces an uncommitted index as committed",
               append.commit);
    index_t index = append.previous.index.next();
    const auto before = chains_.find({append.previous.index, append.previous.term});
    if (before == chains_.end()) {
        return broken(raft_rule::matching, from, "AppendEntries names an unknown previous entry",
                      append.previous.index);
    }
    u64 chain = before->second;
    for (const entry_view entry : append.entries) {  // known bug 20
        if (entry.at.index != index)
            broken(raft_rule::gapless, from, "AppendEntries skips an entry", index);
        chain = entry_chain(chain, entry.at, cached_sum(entry));
        const auto known = chains_.find({entry.at.index, entry.at.term});
        if (known == chains_.end() || known->second != chain) {
            return broken(raft_rule::matching, from, "AppendEntries differs from the log",
                          entry.at.index);
        }
        index = index.next();
    }
    if (append.last.next() < index)
        broken(raft_rule::bounds, from, "AppendEntries names a last index below its entries",
               append.last);
}

inline void safety::check_done(node_id from, const snapshot_done& done) {
    const ghost_node& node = nodes_[from];
    const index_t at = done.id.at.index;
    if (done.status == install_status::already_have) {
        if (done.match > node.durable.log.last_index())
            broken(raft_rule::promises, from, "acknowledges entries that are not durable",
                   done.match);
        return;
    }
    if (done.status != install_status::installed) return;
    check_term_kept(from, done.term, "answers InstallSnapshot");
    const auto chain = chains_.find({at, done.id.at.term});
    if (chain == chains_.end())
        return broken(raft_rule::snapshots, from, "installed an unknown snapshot", at);
    // A published snapshot that is being installed stands for its entries: opening finishes the
    // install.
    const snapshot_meta* kept = node.snapshot(done.id);
    const bool carried = kept != nullptr && kept->installing;
    if (!carried && !node.holds_durably(at, chain->second)) {
        broken(raft_rule::promises, from,
               "acknowledges a snapshot before its log has been reset to it", at);
    }
    if (node.newest_snapshot() < at) {
        broken(raft_rule::snapshots, from, "acknowledges a snapshot that is not published", at);
    }
    if (node.applied < at) {
        broken(raft_rule::snapshots, from,
               "acknowledges a snapshot that its state machine has not restored", at);
    }
}

}  // namespace testing

RAFTKIT_NAMESPACE_END
