#pragma once
// Time, campaigns and roles (Raft §5.2, §5.4.1; thesis §4.2.3, §9.6).

#include <raftkit/base/detail/few.hpp>
#include <raftkit/core/consensus.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace core {

template <class Unused>
inline void basic_consensus<Unused>::advance(instant now) noexcept {
    now_ = std::max(now, now_);
    if (!running()) return;
    if (!started_) {
        started_ = true;
        timer_.restart(now_, options_, random_);
        if (options_.lease_reads) refuse_votes_until_ = now_ + promised();
        campaign_now_if_only_voter();
    }
    introduce_self();
    if (leader_state* office = leading()) {
        if (office->idle && now_ >= office->heartbeat_at) send_idle_heartbeats(*office);
        if (now_ >= office->heartbeat_at) {
            office->heartbeat_at = now_ + options_.heartbeat_interval;
            office->heartbeat_due = true;
            for (progress& each : office->peers) each.heartbeat_passed();
            touch();
        }
        if (now_ >= earliest(office->notice_at, office->send_at)) touch();
        if (options_.check_quorum && now_ >= office->quorum_at) check_quorum();
        if (leading() != nullptr) advance_transfer();
        return;
    }
    if (now_ < timer_.deadline()) return;
    const bool overslept = timer_.overslept(now_, options_);
    const u32 hurries = timer_.hurries();
    timer_.passed();
    timer_.restart(now_, options_, random_);
    // Not inside a promise of ours either: the numbers of the timer may have become smaller since.
    if (!overslept && !sticky() && may_campaign()) campaign(false);
    // The others may not have noticed the crash yet, and to ask them again raises no term.
    if (hurries != 0 && role() == role_kind::pre_candidate)
        timer_.hurry(now_, options_.heartbeat_interval, hurries - 1);
    touch();
}

// The only voter has no leader to wait for, so it skips the election timeout. Call this whenever a
// condition that kept a starting node from campaigning ends.
template <class Unused>
inline void basic_consensus<Unused>::campaign_now_if_only_voter() noexcept {
    if (started_ && is_only_voter(members_.latest(), who_.self)) timer_.run_out(now_);
}

template <class Unused>
inline void basic_consensus<Unused>::peer_crashed(node_id peer) noexcept {
    if (!running() || !started_ || leads() || !peer || leader() != peer) return;
    heard_ = false;
    become_follower(hard_.term, {});
    timer_.hurry(now_, turn_to_campaign(peer) + timer_.deference(options_), 2);
}

// All hear of a crash at the same moment: each voter has its own part of a heartbeat, so that their
// votes are not split.
template <class Unused>
inline duration basic_consensus<Unused>::turn_to_campaign(node_id without) noexcept {
    i64 voters = 1, before = 0;
    for (const member& each : members_.latest().members) {
        if (each.id == without || each.id == who_.self || !members_.latest().votes(each.id))
            continue;
        ++voters;
        before += each.id < who_.self;
    }
    const i64 part = options_.heartbeat_interval.ns / voters;
    return {part * before + static_cast<i64>(random_.below(static_cast<u64>(part / 2) + 1))};
}

// The configuration before one that may not be committed yet; null if there is none.
template <class Unused>
inline const configuration* basic_consensus<Unused>::outgoing_members() const noexcept {
    const configuration& now = members_.latest();
    const bool open = now.index > commit_ && now.index > log_.base().index;
    return open ? &members_.at(now.index.previous()) : nullptr;
}

// Thesis §4.2.2: who leaves the voters by an entry that may not be committed yet is still needed,
// because it may be the only one who has that entry. Its own vote does not count then.
template <class Unused>
inline bool basic_consensus<Unused>::is_needed() const noexcept {
    const configuration* before = outgoing_members();
    return members_.latest().votes(who_.self) || (before != nullptr && before->votes(who_.self));
}

template <class Unused>
inline bool basic_consensus<Unused>::may_campaign() const noexcept {
    return is_needed() && may_vote() && !fence_.up() && !opening_restore_ && !awaits_log_ &&
           !flow_.pauses_apply();
}

// A live leader keeps its followers: a vote is refused while one was heard within the shortest
// timeout. A leader that checks its quorum counts as heard.
template <class Unused>
inline bool basic_consensus<Unused>::sticky() const noexcept {
    if (leads()) return options_.check_quorum;
    if (now_ < refuse_votes_until_) return true;
    return heard_ && leader() && now_ < leader_activity_.alive_at(heard_at_) + promised();
}

// Raft §5.4.1.
template <class Unused>
inline bool basic_consensus<Unused>::at_least_as_new_as_ours(log_id candidate) const noexcept {
    return at_least_as_new(candidate, log_.last()) && fence_.allows(candidate, log_.last());
}

template <class Unused>
[[gnu::noinline]] inline void basic_consensus<Unused>::become_follower(term_t term,
                                                                       node_id leader) noexcept {
    RAFTKIT_ASSERT(term >= hard_.term);
    const node_id new_leader = leader;
    if (const leader_state* office = leading()) {
        // A voter's reply can report the term of the target's campaign before the target's own
        // RequestVote arrives. The transfer has then succeeded just the same.
        const bool sent_timeout_now = office->transfer && office->transfer->sent;
        if (sent_timeout_now && !leader && term == hard_.term.next()) end_transfer({});
        leave_office();
    }
    if (term > hard_.term) {
        // The leader that was just heard may count on its lease, whatever term somebody tells us.
        if (options_.lease_reads && heard_) {
            refuse_votes_until_ = std::max(refuse_votes_until_, heard_at_ + promised());
        }
        hard_.term = term;
        hard_.voted_for = {};  // a response may raise the term, never set the vote (known bug 6)
        verified_ = {};
        reply_ = {};
        heard_ = false;
        fence_.leader_gone();
        hard_changed();
    }
    if (timer_.deadline() == never && started_) timer_.restart(now_, options_, random_);
    role_.template emplace<follower_state>().leader = new_leader;
    announce_role();
    touch();
}

// Leaves what only a leader has. Proposals keep waiting: their fate is decided by the log.
template <class Unused>
inline void basic_consensus<Unused>::leave_office() noexcept {
    leader_state* office = leading();
    RAFTKIT_ASSERT(office != nullptr);
    fail_reads(*office);
    if (office->transfer) end_transfer({errc::leader_changed, 0, detail::core_errors.transfer});
    for (progress& each : office->peers) cancel_shipment(each);
    timer_.restart(now_, options_, random_);
    verified_ = {};
    reply_ = {};
    heard_ = false;
}

template <class Unused>
inline void basic_consensus<Unused>::campaign(bool forced) noexcept {
    RAFTKIT_ASSERT(is_needed());
    RAFTKIT_ASSERT(leading() == nullptr);
    ++elections_;
    const bool pre = options_.prevote && !forced;
    if (!pre) {
        hard_.term = hard_.term.next();
        hard_.voted_for = who_.self;
        verified_ = {};
        reply_ = {};
        hard_changed();
    }
    heard_ = false;
    candidate_state& running_for = role_.template emplace<candidate_state>();
    running_for.pre = pre;
    running_for.round = ++rounds_;
    running_for.own_vote = pre ? 0 : hard_version_;
    timer_.restart(now_, options_, random_);
    if (pre) running_for.votes.cast(who_.self, true);
    vote_request asked;
    asked.term = pre ? hard_.term.next() : hard_.term;
    asked.last = log_.last();
    asked.round = running_for.round;
    asked.pre = pre;
    asked.forced = forced;
    for (const member& each : members_.latest().members) {
        if (each.id == who_.self || !members_.latest().votes(each.id)) continue;
        // Requests of a new term wait until our own vote for it is durable: else this node could
        // lead the term in two lives.
        send_held(each.id, now_stamp(), asked);
    }
    announce_role();
    touch();
    count_votes();
}

template <class Unused>
[[gnu::noinline]] inline void basic_consensus<Unused>::count_votes() noexcept {
    const candidate_state* running_for = campaigning();
    if (running_for == nullptr) return;
    switch (running_for->votes.outcome(members_.latest())) {
        case vote_outcome::pending: return;
        case vote_outcome::lost: become_follower(hard_.term, {}); return;
        case vote_outcome::won: break;
    }
    if (running_for->pre) {
        if (may_campaign()) {
            const bool prevote = std::exchange(options_.prevote, false);
            campaign(false);
            options_.prevote = prevote;
        } else {
            become_follower(hard_.term, {});
        }
        return;
    }
    if (may_campaign()) return become_leader();
    become_follower(hard_.term, {});  // its state machine is being replaced since
}

// The own vote counts when it is durable: else one node could lead a term in two lives.
template <class Unused>
[[gnu::noinline]] inline void basic_consensus<Unused>::own_vote_durable() noexcept {
    candidate_state* running_for = campaigning();
    if (running_for == nullptr || running_for->own_vote == 0) return;
    if (running_for->own_vote > durable_.hard) return;
    running_for->own_vote = 0;
    running_for->votes.cast(who_.self, true);
    count_votes();
}

template <class Unused>
inline void basic_consensus<Unused>::become_leader() noexcept {
    RAFTKIT_ASSERT(hard_.voted_for == who_.self);
    RAFTKIT_ASSERT(!fence_.up());
    ++leaderships_;
    timer_.leader_found(now_, options_, random_);
    leader_state& office = role_.template emplace<leader_state>();
    office.elected_at = now_;
    office.heartbeat_at = now_ + options_.heartbeat_interval;
    office.quorum_at = now_ + options_.election_timeout_min;
    reply_ = {};
    verified_ = {};
    if (flow_.step != install_step::idle) {
        snapshot_effects(cancel_accept{flow_.meta.id});
        flow_.close();
    }
    members_in_force();
    log_cursor unapplied = apply_cursor_;
    uncommitted_bytes_ = log_.tail().bytes_from(unapplied);
    // A leader's first act is an entry of its own term: only with it can it commit (§5.4.2) and
    // serve reads (§8).
    office.barrier = log_.last_index().next();
    const log_id at{office.barrier, hard_.term};
    run_view made = builder_.append(at, entry_kind::barrier, {}, 0);
    if (made.empty()) {  // out of memory: a leader without a barrier is of no use
        become_follower(hard_.term, {});
        return;
    }
    append_own(entry_kind::barrier, made);
    announce_role();
    touch();
}

// Without contact to a majority for an election timeout a leader can't know whether it still leads.
template <class Unused>
inline void basic_consensus<Unused>::check_quorum() noexcept {
    leader_state* office = leading();
    office->quorum_at = now_ + options_.election_timeout_min;
    const instant since = now_ - options_.election_timeout_min;
    const u64 alive = office->voters.agreed(
        1, [&](u8 at) -> u64 { return office->peers[at].alive_at() > since ? 1 : 0; });
    // A candidate waits longer for votes than a leader waits for replies. A node with a slow
    // inbound link could therefore win every election, and never commit anything.
    if (alive == 0 && commit_ < office->barrier) timer_.hesitate(now_);
    if (alive == 0) become_follower(hard_.term, {});
}

template <class Unused>
inline void basic_consensus<Unused>::fence(const fence_mark& mark) noexcept {
    fence_.raise(mark);
    dirty_ |= fence_dirty;
    if (!role_.template is<follower_state>()) become_follower(hard_.term, {});
    touch();
}

template <class Unused>
[[gnu::noinline]] inline void basic_consensus<Unused>::lift_fence() noexcept {
    const index_t stable = stable_.stable();
    const log_id durable{stable, log_.term_at(stable)};
    if (!fence_.try_lift(durable, std::min(verified_, stable))) return;
    dirty_ |= fence_dirty;
    touch();
}

}  // namespace core

RAFTKIT_NAMESPACE_END
