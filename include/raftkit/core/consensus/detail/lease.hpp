#pragma once
// Leader leases (thesis §6.4.1): every step that starts, uses or ends a lease, and every exception
// to a follower's promise. core/detail/leader_contact.hpp owns the state.
//
// Rule: no other leader is elected while a leader serves reads from its lease.
//
// A follower promises neither to vote nor to campaign for one election timeout after it receives a
// heartbeat. Once a quorum has replied, the leader holds a lease for that timeout, less
// `lease_drift_max`, counted from the time at which it sent the heartbeat. Every election needs a
// member of that quorum, whose promise began later than the lease and lasts longer. The leader
// itself denies votes until it steps down, which destroys its lease. A follower that has started
// without `lease_reads` forgets its promise when it restarts, so its replies grant no lease. All
// members must start with the same `election_timeout_min`.
//
// A promise survives a new term and a restart. It has two exceptions, and neither leaves a lease:
//
// 1. A leadership transfer. The recipient of TimeoutNow campaigns at once, and the voters grant its
//    `forced` RequestVote. The leader has revoked its lease before it sent TimeoutNow.
// 2. The exit of the leader's process, if that process has announced that it never uses a lease.

#include <raftkit/core/consensus.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace core {

// ---- the leader's lease ----

template <class Unused>
inline void basic_consensus<Unused>::renew_lease(leader_state& office) noexcept {
    if (!options_.lease_reads) return;
    const u64 promised = office.voters.agreed(office.reads.round(), [&](u8 at) -> u64 {
        const progress& each = office.peers[at];
        const auto* known = programs_ != nullptr ? programs_->find(each.id) : nullptr;
        return known != nullptr && known->program.takes_no_lease ? 0 : each.read_round;
    });
    if (promised < office.reads.confirmed()) return;
    office.lease.on_round_confirmed(office.reads.confirmed(), office.reads.confirmed_round_start());
}

template <class Unused>
inline bool basic_consensus<Unused>::holds_lease(const leader_state& office) const noexcept {
    if (!options_.lease_reads || office.transfer || !office.lease.has_started()) return false;
    return now_ < contact_.lease_end(office.lease.start(), options_);
}

// The promises may have expired while this host's clock was stopped. An earlier round therefore
// grants no lease, even if its replies arrive later.
template <class Unused>
inline void basic_consensus<Unused>::slept() noexcept {
    if (leader_state* office = leading()) office->lease.discard(office->reads.round());
}

// ---- the follower's promise ----

// Thesis §4.2.3: a node denies votes while it believes that a leader is alive. A leader can believe
// that of itself only with CheckQuorum.
template <class Unused>
inline bool basic_consensus<Unused>::denies_votes() const noexcept {
    if (leads()) return options_.check_quorum;
    return contact_.denies_votes(now_, options_);
}

// ---- exception 1: a leadership transfer ----

// No other function sends TimeoutNow. The message may arrive long after the transfer has timed out,
// so the lease stays revoked for the rest of the term.
template <class Unused>
inline void basic_consensus<Unused>::send_timeout_now(leader_state& office, node_id to) noexcept {
    office.lease.revoke();
    send_now<timeout_now>(to, gate_.term());
    touch();
}

// Handles TimeoutNow, with which the leader transfers leadership (thesis §3.10). No other function
// starts a forced campaign.
template <class Unused>
inline void basic_consensus<Unused>::handle_timeout_now(node_id from,
                                                        const timeout_now& order) noexcept {
    if (order.term != gate_.term() || from != leader()) return;
    if (!may_campaign()) return;  // Even TimeoutNow cannot make a learner campaign.
    campaign(true);
}

// A campaign that is not forced starts only after the promise has expired.
template <class Unused>
inline void basic_consensus<Unused>::end_promise_to_campaign(bool forced) noexcept {
    RAFTKIT_ASSERT(forced || !denies_votes());
    contact_.end_promise();
}

// A forced RequestVote is for the term directly after that of the revoked lease. A delayed one
// cannot harm a later lease: the quorum behind that lease has already elected a leader in the
// requested term, or has moved to a higher term.
template <class Unused>
inline bool basic_consensus<Unused>::denies_vote_to(node_id from,
                                                    const vote_request& asked) const noexcept {
    const bool forced = asked.forced && members_.latest().votes(from);
    return denies_votes() && !forced;
}

// ---- exception 2: the exit of a leader without leases ----

// The report may be false, because a firewall that rejects connections looks like an exit. It
// therefore counts only for a process that has ruled out leases for its entire lifetime.
template <class Unused>
inline void basic_consensus<Unused>::peer_exited(node_id peer, const about& announced) noexcept {
    if (announced.takes_no_lease) peer_crashed(peer);
}

template <class Unused>
inline void basic_consensus<Unused>::peer_crashed(node_id peer) noexcept {
    if (!running() || !started_ || leads() || !peer || leader() != peer) return;
    contact_.end_promise();
    become_follower(gate_.term(), {});
    timer_.hurry(now_, campaign_delay(peer) + timer_.deference(options_), 2);
}

}  // namespace core

RAFTKIT_NAMESPACE_END
