#pragma once
// Owns a follower's reply to AppendEntries (Raft §5.3). One reply answers all requests of an
// event-loop iteration, and the leader counts the index in it towards a commit.
//
// Invariant: a reply acknowledges min(verified, stable). The log is known to match that of the
// current term's leader up to `verified`, and is durable up to `stable`. A new term clears
// `verified`, and a truncation lowers `stable`, so no reply acknowledges an entry that the leader
// lacks, that was overwritten, or that a crash could lose.

#include <algorithm>

#include <raftkit/base/assert.hpp>
#include <raftkit/core/message.hpp>

RAFTKIT_NAMESPACE_BEGIN
namespace detail {

class follower_reply {
public:
    /// Forgets what was verified and owed. Call it whenever the term changes.
    void reset() noexcept { term_ = {}; }

    /// Records a request from the leader. A heartbeat or a new ReadIndex round is answered at once,
    /// but entries are answered when they are durable.
    void on_request(const append_request& request) noexcept {
        leaders_commit_ = request.commit;
        term_.read_round = std::max(term_.read_round, request.read_round);
        if (request.entries.empty() || request.read_round > term_.answered_round) schedule();
    }
    /// Records a request whose entries do not fit into memory. Returns for how long such requests
    /// have shown uncommitted entries on the leader and the same commit index.
    duration on_dropped(const append_request& request, instant now) noexcept {
        if (request.commit != term_.stalled_commit || request.last <= request.commit)
            term_.stalled_since = never;
        term_.stalled_commit = request.commit;
        if (request.last > request.commit) term_.stalled_since = earliest(term_.stalled_since, now);
        return now - earliest(term_.stalled_since, now);
    }
    /// Records that the log matches the leader's log up to `upto`.
    void on_match(index_t upto) noexcept { term_.verified = std::max(term_.verified, upto); }
    /// Records that the log lacks the leader's entry at `previous`. `conflict` is the newest entry
    /// that may still match.
    void on_mismatch(index_t previous, log_id conflict) noexcept {
        term_.rejected = previous;
        term_.conflict = conflict;
        schedule();
    }

    void schedule() noexcept { term_.due = true; }
    /// Schedules a reply, and returns true, if it would acknowledge more than the last one.
    bool schedule_if_advanced(index_t stable) noexcept {
        if (match(stable) <= term_.acknowledged) return false;
        schedule();
        return true;
    }
    /// Schedules an unrequested reply, and returns true, if `interval` has passed since both the
    /// last such reply and the leader's last message.
    bool schedule_keepalive(instant now, instant heard_at, duration interval) noexcept {
        if (now < std::max(heard_at, keepalive_at_) + interval) return false;
        keepalive_at_ = now;
        schedule();
        return true;
    }

    bool is_due() const noexcept { return term_.due; }
    /// Returns the reply that is due.
    append_reply take(term_t term, index_t stable) noexcept {
        RAFTKIT_ASSERT(is_due());
        const append_reply reply{term, match(stable), term_.rejected, term_.conflict,
                                 term_.read_round};
        term_.answered_round = reply.read_round;
        term_.acknowledged = reply.match;
        cancel();
        return reply;
    }
    /// Drops the reply that is due.
    void cancel() noexcept {
        term_.due = false;
        term_.rejected = {};
        term_.conflict = {};
    }

    /// Returns the highest index that may be acknowledged.
    index_t match(index_t stable) const noexcept { return std::min(term_.verified, stable); }
    /// Returns the commit index in the last request from any leader.
    index_t leaders_commit() const noexcept { return leaders_commit_; }

private:
    struct term_state {
        bool due = false;
        index_t verified, acknowledged;
        index_t rejected;
        log_id conflict;
        u64 read_round = 0, answered_round = 0;
        index_t stalled_commit;
        instant stalled_since = never;
    };

    term_state term_;
    index_t leaders_commit_;
    instant keepalive_at_{};
};

}  // namespace detail
RAFTKIT_NAMESPACE_END
