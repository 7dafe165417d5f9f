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
        contact_.on_start(now_, options_);
        campaign_early_if_starting();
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
    // A candidate has requested no votes until its own is durable. If it started over, a node with
    // a slow disk would never win, but would keep resetting the timers of its voters.
    if (campaigning() != nullptr && campaigning()->awaits_own_vote) return touch();
    // The timer can expire during a promise, because the timeout may have been lowered since.
    if (!overslept && !denies_votes() && may_campaign()) campaign(false);
    // The other voters may not be ready to vote yet, and another PreVote raises no term.
    if (hurries != 0 && role() == role_kind::pre_candidate)
        timer_.hurry(now_, options_.heartbeat_interval, hurries - 1);
    touch();
}

// A starting node skips the election timeout. The only voter has no leader to wait for. Any other
// voter sends a PreVote, which a live leader and its followers deny. Call this whenever a condition
// that kept a starting node from winning an election ends.
template <class Unused>
inline void basic_consensus<Unused>::campaign_early_if_starting() noexcept {
    if (!started_) return;
    if (is_only_voter(members_.latest(), who_.self)) return timer_.run_out(now_);
    if (!timer_.may_start_early() || !options_.prevote || !options_.check_quorum) return;
    if (denies_votes() || !may_campaign()) return;
    // Followers that restart together form a quorum, so they wait for their leader's heartbeat.
    const duration listening = gate_.term() ? options_.heartbeat_interval * 2 : duration{};
    timer_.hurry(now_, listening + campaign_delay({}) + timer_.deference(options_), 2);
}

// Call this after granting a PreVote. If this node campaigned as well, the two would split the
// vote. Random timeouts make that rare, but it is likely if the timeouts were cut short, and
// certain when thousands of hosted groups lose their leaders together. If two PreVotes cross, the
// node with the older log yields, or else the one with the higher id.
template <class Unused>
inline void basic_consensus<Unused>::yield_to_pre_candidate(node_id from, log_id last) noexcept {
    if (role() == role_kind::pre_candidate) {
        if (last == log_.last() && who_.self < from) return;
        if (shared_ != nullptr || timer_.hurries() != 0) become_follower(gate_.term(), {});
    }
    timer_.yield_until(now_ + options_.heartbeat_interval * 3);
}

// All followers learn of their leader's crash at the same moment. Each voter therefore campaigns in
// its own part of the heartbeat interval, which avoids a split vote.
template <class Unused>
inline duration basic_consensus<Unused>::campaign_delay(node_id without) noexcept {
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

// Returns the previous configuration while the latest is not known to be committed, or else null.
template <class Unused>
inline const configuration* basic_consensus<Unused>::outgoing_members() const noexcept {
    const configuration& now = members_.latest();
    const bool open = now.index > commit_ && now.index > log_.base().index;
    return open ? &members_.at(now.index.previous()) : nullptr;
}

// Thesis §4.2.2: a voter whose removal may be uncommitted must still campaign, because it may be
// the only node that has the entry. Its own vote does not count then.
template <class Unused>
inline bool basic_consensus<Unused>::is_needed() const noexcept {
    const configuration* before = outgoing_members();
    return members_.latest().votes(who_.self) || (before != nullptr && before->votes(who_.self));
}

template <class Unused>
inline bool basic_consensus<Unused>::may_campaign() const noexcept {
    return !suspended_ && is_needed() && may_vote() && !fence_.up() && !awaits_log_ &&
           !snapshots_.blocks_apply();
}

// The election restriction (Raft §5.4.1): the candidate's log must be at least as up to date as
// this node's. Every quorum includes a node with all committed entries, so the winner has them too.
template <class Unused>
inline bool basic_consensus<Unused>::is_up_to_date(log_id candidate) const noexcept {
    return at_least_as_new(candidate, log_.last()) && fence_.allows(candidate, log_.last());
}

template <class Unused>
[[gnu::noinline]] inline void basic_consensus<Unused>::become_follower(term_t term,
                                                                       node_id leader) noexcept {
    RAFTKIT_ASSERT(term >= gate_.term());
    const node_id new_leader = leader;
    if (const leader_state* office = leading()) {
        // A voter's reply can report the term of the target's campaign before the target's own
        // RequestVote arrives. The transfer has then succeeded just the same.
        const bool sent_timeout_now = office->transfer && office->transfer->sent;
        if (sent_timeout_now && !leader && term == gate_.term().next()) end_transfer({});
        end_leadership();
    }
    if (term > gate_.term()) {
        gate_.adopt_term(term);
        contact_.on_new_term(options_);
        reply_.reset();
        fence_.leader_gone();
    }
    if (timer_.deadline() == never && started_) timer_.restart(now_, options_, random_);
    role_.template emplace<follower_state>().leader = new_leader;
    announce_role();
    touch();
}

// Cancels the work that only a leader does. Proposals keep waiting, because the next leader may
// still commit them.
template <class Unused>
inline void basic_consensus<Unused>::end_leadership() noexcept {
    leader_state* office = leading();
    RAFTKIT_ASSERT(office != nullptr);
    fail_reads(*office);
    if (office->transfer) end_transfer({errc::leader_changed, 0, detail::core_errors.transfer});
    for (progress& each : office->peers) cancel_shipment(each);
    timer_.restart(now_, options_, random_);
    reply_.reset();
}

// Starts a PreVote (thesis §9.6) or an election (Raft §5.2). A `forced` election skips the PreVote.
template <class Unused>
inline void basic_consensus<Unused>::campaign(bool forced) noexcept {
    request_votes(!forced && (options_.prevote || needs_prevote_), forced);
}

template <class Unused>
inline void basic_consensus<Unused>::request_votes(bool pre, bool forced) noexcept {
    RAFTKIT_ASSERT(is_needed());
    RAFTKIT_ASSERT(leading() == nullptr);
    ++elections_;
    if (!pre) {
        gate_.begin_election(who_.self);
        timer_.end_start();
        reply_.reset();
    }
    end_promise_to_campaign(forced);
    candidate_state& running_for = role_.template emplace<candidate_state>();
    running_for.pre = pre;
    running_for.round = ++rounds_;
    running_for.awaits_own_vote = !pre;
    timer_.restart(now_, options_, random_);
    if (pre) running_for.votes.cast(who_.self, true);
    vote_request asked;
    asked.term = pre ? gate_.term().next() : gate_.term();
    asked.last = log_.last();
    asked.round = running_for.round;
    asked.pre = pre;
    asked.forced = forced;
    for (const member& each : members_.latest().members) {
        if (each.id == who_.self || !members_.latest().votes(each.id)) continue;
        send_when_durable(each.id, asked);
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
        case vote_outcome::lost: become_follower(gate_.term(), {}); return;
        case vote_outcome::won: break;
    }
    if (running_for->pre) {
        if (may_campaign()) {
            request_votes(/*pre=*/false, /*forced=*/false);
        } else {
            become_follower(gate_.term(), {});
        }
        return;
    }
    if (may_campaign()) return become_leader();
    become_follower(gate_.term(), {});  // An install has begun during the campaign.
}

// A candidate neither counts its own vote nor sends RequestVote before that vote is durable. It
// could otherwise lead the same term both before and after a crash.
template <class Unused>
[[gnu::noinline]] inline void basic_consensus<Unused>::count_own_vote_if_durable() noexcept {
    candidate_state* running_for = campaigning();
    if (running_for == nullptr || !running_for->awaits_own_vote) return;
    if (!gate_.term_and_vote_are_durable()) return;
    running_for->awaits_own_vote = false;
    running_for->votes.cast(who_.self, true);
    count_votes();
}

template <class Unused>
inline void basic_consensus<Unused>::become_leader() noexcept {
    RAFTKIT_ASSERT(gate_.voted_for() == who_.self);
    RAFTKIT_ASSERT(!fence_.up());
    needs_prevote_ = false;
    ++leaderships_;
    timer_.leader_found(now_, options_, random_);
    leader_state& office = role_.template emplace<leader_state>();
    office.elected_at = now_;
    office.heartbeat_at = now_ + options_.heartbeat_interval;
    office.quorum_at = now_ + options_.election_timeout_min;
    reply_.reset();
    if (snapshots_.install().step != install_step::idle) {
        snapshot_effects(cancel_accept{snapshots_.install().meta.id});
        snapshots_.cancel_install();
    }
    members_in_force();
    uncommitted_bytes_ = apply_.unreleased_bytes(log_.tail());
    office.inherited_bytes = uncommitted_bytes_;
    // A leader first appends an entry of its own term. It needs that entry to commit older ones
    // (Raft §5.4.2) and to serve reads (Raft §8).
    office.barrier = log_.last_index().next();
    const log_id at{office.barrier, gate_.term()};
    run_view made = builder_.append(at, entry_kind::barrier, {}, 0);
    if (made.empty()) {  // Out of memory.
        become_follower(gate_.term(), {});
        return;
    }
    append_own(entry_kind::barrier, made);
    announce_role();
    touch();
}

template <class Unused>
inline void basic_consensus<Unused>::excuse_silence(node_id paused, instant until) noexcept {
    const bool is_self = paused == who_.self;
    if (leader_state* office = leading()) {
        for (progress& each : office->peers) {
            if (is_self || each.id == paused)
                each.excused_until = std::max(each.excused_until, until);
        }
    } else if (leader() && (is_self || paused == leader())) {
        timer_.put_off_if_later(until);
    }
}

// CheckQuorum (thesis §6.2): a leader steps down after an election timeout without a quorum.
template <class Unused>
inline void basic_consensus<Unused>::check_quorum() noexcept {
    leader_state* office = leading();
    office->quorum_at = now_ + options_.election_timeout_min;
    const instant since = now_ - options_.election_timeout_min;
    const u64 alive = office->voters.agreed(1, [&](u8 at) -> u64 {
        const progress& each = office->peers[at];
        return std::max(each.alive_at(), each.excused_until) > since ? 1 : 0;
    });
    // A candidate waits longer for votes than a leader waits for replies. A node with a slow
    // inbound link could therefore win every election, and never commit anything.
    if (alive == 0 && commit_ < office->barrier) timer_.hesitate(now_);
    if (alive == 0) become_follower(gate_.term(), {});
}

template <class Unused>
inline void basic_consensus<Unused>::fence(const fence_mark& mark) noexcept {
    fence_.raise(mark);
    gate_.on_fence_changed();
    if (!role_.template is<follower_state>()) become_follower(gate_.term(), {});
    touch();
}

template <class Unused>
[[gnu::noinline]] inline void basic_consensus<Unused>::lift_fence() noexcept {
    const index_t stable = stable_.stable();
    const log_id durable{stable, log_.term_at(stable)};
    if (!fence_.try_lift(durable, reply_.match(stable))) return;
    gate_.on_fence_changed();
    touch();
}

}  // namespace core

RAFTKIT_NAMESPACE_END
