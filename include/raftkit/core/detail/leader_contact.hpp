#pragma once
// Owns the two sides of a leader lease: a follower's promise to deny votes for one election timeout
// after each message from its leader (thesis §4.2.3), and the lease that a leader derives from such
// promises (thesis §6.4.1). consensus/detail/lease.hpp has the safety argument.
//
// Invariant: with `lease_reads`, only end_promise() shortens a promise while the process runs, and
// no change of the timeout extends a lease. Promises are not stored, so a restarted node denies
// votes for the timeout with which it starts. That covers an earlier promise only if the timeout is
// not lower than the leader's, so all members must start with the same `election_timeout_min`.

#include <algorithm>

#include <raftkit/base/assert.hpp>
#include <raftkit/core/detail/link_activity.hpp>
#include <raftkit/core/options.hpp>
#include <raftkit/core/types.hpp>

RAFTKIT_NAMESPACE_BEGIN
namespace detail {

class leader_contact {
public:
    explicit leader_contact(const core::options& options) noexcept
        : had_leases_(options.lease_reads),
          shortest_timeout_(options.election_timeout_min),
          longest_timeout_(options.election_timeout_min) {}

    /// A node that starts may have made a promise just before it stopped.
    void on_start(instant now, const core::options& options) noexcept {
        if (options.lease_reads) promised_until_ = now + promise_length(options);
    }
    /// The peers may still use any earlier timeout, so a lease counts on the shortest one since the
    /// start, and a promise lasts for the longest. A promise outlasts a new term even after this
    /// node has turned leases off, because the leader may turn them off later.
    void on_options_changed(const core::options& options) noexcept {
        shortest_timeout_ = std::min(shortest_timeout_, options.election_timeout_min);
        longest_timeout_ = std::max(longest_timeout_, options.election_timeout_min);
        had_leases_ |= options.lease_reads;
    }

    /// Records an AppendEntries or InstallSnapshot from the leader of the current term.
    void on_message(instant now) noexcept {
        established_ = true;
        heard_at_ = now;
    }
    /// Records a batched heartbeat, which may be older than the last message.
    void on_batched_heartbeat(instant at) noexcept {
        RAFTKIT_ASSERT(established_);
        heard_at_ = std::max(heard_at_, at);
    }
    /// Records a part of a large message. Returns true if it is a new sign of life.
    bool on_bytes(u64 bytes, instant now, const core::options& options) noexcept {
        RAFTKIT_ASSERT(established_);
        return activity_.add(bytes, now, heard_at_, options);
    }
    /// Ends the contact but keeps the promise, because the old leader may still use its lease.
    void on_new_term(const core::options& options) noexcept {
        if (had_leases_ && established_)
            promised_until_ = std::max(promised_until_, heard_at_ + promise_length(options));
        established_ = false;
    }
    /// Ends the contact and the promise to the current leader. The caller must know that the leader
    /// has no lease: the promise has expired, or the leader has crashed or sent TimeoutNow.
    void end_promise() noexcept { established_ = false; }

    /// Returns whether a message has arrived from the current leader.
    bool is_established() const noexcept { return established_; }
    instant heard_at() const noexcept { return heard_at_; }
    /// Returns whether this node must deny votes and must not campaign.
    bool denies_votes(instant now, const core::options& options) const noexcept {
        if (now < promised_until_) return true;
        return established_ && now < activity_.alive_at(heard_at_) + promise_length(options);
    }
    /// Returns the end of this node's lease, given the start of its last confirmed heartbeat round.
    instant lease_end(instant round_start, const core::options& options) const noexcept {
        RAFTKIT_ASSERT(shortest_timeout_ <= options.election_timeout_min);
        return round_start + shortest_timeout_ - options.lease_drift_max;
    }

private:
    duration promise_length(const core::options& options) const noexcept {
        RAFTKIT_ASSERT(longest_timeout_ >= options.election_timeout_min);
        return options.lease_reads ? longest_timeout_ : options.election_timeout_min;
    }

    bool had_leases_;
    bool established_ = false;
    instant heard_at_{};
    link_activity activity_;
    instant promised_until_{};  // A promise from an earlier term, or from before the start.
    duration shortest_timeout_, longest_timeout_;
};

/// The start of a leader's lease. Each term has a new object.
///
/// Invariant: the lease starts when a confirmed round was sent. That round began after the last
/// suspension, and the leader has not sent TimeoutNow.
class leader_lease {
public:
    /// Renews the lease, unless `sent_at` is `never`, which means that the time is unknown.
    void on_round_confirmed(u64 round, instant sent_at) noexcept {
        if (round > discarded_upto_ && sent_at != never) start_ = sent_at;
    }
    /// Ends the lease. Only a round after `last_round` can renew it.
    void discard(u64 last_round) noexcept {
        discarded_upto_ = std::max(discarded_upto_, last_round);
        start_ = never;
    }
    /// Ends the lease for the rest of the term.
    void revoke() noexcept { discard(~u64{0}); }

    bool has_started() const noexcept { return start_ != never; }
    instant start() const noexcept {
        RAFTKIT_ASSERT(has_started());
        return start_;
    }

private:
    instant start_ = never;
    u64 discarded_upto_ = 0;
};

}  // namespace detail
RAFTKIT_NAMESPACE_END
