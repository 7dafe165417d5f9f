#pragma once
// The receivers of Raft's RPCs and their replies. Ids, terms, lengths and checksums are validated
// first, and an invalid message is counted and dropped.

#include <raftkit/core/consensus.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace core {

template <class Unused>
inline void basic_consensus<Unused>::receive(const envelope& mail) noexcept {
    if (ignores_peers()) return;
    if (!mail.peer || mail.peer == who_.self) return reject();
    if (!accepts_sender(mail)) return reject();
    status_stale_ = true;
    // Scenario A17: such a term would leave no room for further elections.
    if (detail::term_of(mail.body) >= term_max) return reject();
    // The two frequent messages are tested directly, because a jump table would mispredict.
    if (const auto* request = std::get_if<append_request>(&mail.body))
        return handle_append_entries(mail.peer, *request);
    if (const auto* reply = std::get_if<append_reply>(&mail.body))
        return handle_append_entries_reply(mail.peer, *reply);
    receive_rare(mail.peer, mail.body);
}

template <class Unused>
[[gnu::noinline]] inline void basic_consensus<Unused>::receive_rare(node_id from,
                                                                    const message& body) noexcept {
    const detail::overloaded handlers{
        [&](const vote_request& m) { handle_request_vote(from, m); },
        [&](const vote_reply& m) { handle_request_vote_reply(from, m); },
        [&](const timeout_now& m) { handle_timeout_now(from, m); },
        [&](const introduce& m) { handle_introduction(from, m); },
        [&](const snapshot_offer& m) { handle_install_snapshot(from, m); },
        [&](const snapshot_done& m) { handle_install_snapshot_reply(from, m); },
        detail::ignoring<append_request, append_reply>{}};  // receive() handles these itself.
    detail::dispatch(body, handlers);
}

// The leader's heartbeats are queued behind the message that is arriving, so a follower replies
// unprompted, which satisfies CheckQuorum on a leader of any version. The reply repeats the last
// ReadIndex round that the follower has received, and therefore confirms nothing new.
template <class Unused>
inline bool basic_consensus<Unused>::receive_progress(node_id from, u64 bytes) noexcept {
    if (ignores_peers()) return false;
    if (progress* each = peer(from)) {
        status_stale_ |= each->activity.add(bytes, now_, each->heard_at, options_);
        return false;
    }
    if (!contact_.is_established() || from != leader()) return false;
    if (!contact_.on_bytes(bytes, now_, options_)) return false;
    timer_.put_off(now_);
    if (reply_.schedule_keepalive(now_, contact_.heard_at(), options_.heartbeat_interval)) stir();
    return true;
}

// Whether the message comes from a candidate or leader whose log is ahead of this node's log.
template <class Unused>
inline bool basic_consensus<Unused>::sender_is_ahead(const message& body) const noexcept {
    bool ahead = false;
    const detail::overloaded compare{
        [&](const vote_request& m) { ahead = !at_least_as_new(log_.last(), m.last); },
        [&](const append_request& m) { ahead = m.last > commit_; },
        [&](const snapshot_offer& m) { ahead = m.id.at.index > commit_; },
        detail::ignoring<vote_reply, append_reply, timeout_now, introduce, snapshot_done>{}};
    detail::dispatch(body, compare);
    return ahead;
}

// Handles RequestVote (Raft §5.2) and PreVote (thesis §9.6).
template <class Unused>
inline void basic_consensus<Unused>::handle_request_vote(node_id from,
                                                         const vote_request& asked) noexcept {
    record_campaign(from);
    // This node has missed the sender's promotion, so it does not ask for the sender's vote. It
    // could thus keep entering each term first, and never have a vote left for the sender.
    if (!members_.latest().votes(from) && !at_least_as_new(log_.last(), asked.last))
        needs_prevote_ = true;
    vote_reply reply;
    reply.round = asked.round;
    reply.pre = asked.pre;
    reply.term = gate_.term();
    const bool kept_by_leader = denies_vote_to(from, asked);
    if (asked.pre) {
        // A PreVote changes neither the term nor the vote, and does not restart the timeout.
        reply.granted =
            asked.term > gate_.term() && !kept_by_leader && may_vote() && is_up_to_date(asked.last);
        if (reply.granted) reply.term = asked.term;
        if (reply.granted) yield_to_pre_candidate(from, asked.last);
        return send_when_durable(from, reply);
    }
    if (asked.term < gate_.term() || kept_by_leader) return send_when_durable(from, reply);
    if (asked.term > gate_.term()) {
        if (leader_state* office = leading(); office != nullptr && office->transfer) {
            const bool handed_over = office->transfer->target == from;
            end_transfer(handed_over
                             ? error{}
                             : error{errc::leader_changed, 0, detail::core_errors.transfer});
        }
        become_follower(asked.term, {});
    }
    reply.term = gate_.term();
    // Each term has one vote, which goes only to a candidate with an up-to-date log. may_vote()
    // asks directory_registry, so that a wiped node does not vote again in its predecessor's place.
    const bool free = !gate_.voted_for() || gate_.voted_for() == from;
    const bool follows = role_.template is<follower_state>() && !leader();
    if (free && follows && may_vote() && is_up_to_date(asked.last)) {
        reply.granted = true;
        if (gate_.voted_for() != from) {
            gate_.vote_for(from);
            touch();
        }
        timer_.end_start();
        timer_.restart(now_, options_, random_);
    }
    send_when_durable(from, reply);
}

// Handles the reply to RequestVote or PreVote.
template <class Unused>
inline void basic_consensus<Unused>::handle_request_vote_reply(node_id from,
                                                               const vote_reply& answer) noexcept {
    candidate_state* running_for = campaigning();
    // A denial from a later term ends any campaign. It never sets the vote.
    if (!answer.granted && answer.term > gate_.term()) return become_follower(answer.term, {});
    if (running_for == nullptr) return;
    if (answer.pre != running_for->pre || answer.round != running_for->round)
        return;  // The reply belongs to an earlier campaign.
    if (!members_.latest().votes(from)) return reject();
    const term_t asked = running_for->pre ? gate_.term().next() : gate_.term();
    if (answer.granted && answer.term != asked) return reject();
    // This node may have missed its removal or demotion. The other voters do not ask for its vote,
    // and could not keep up with its terms (thesis §4.2.3).
    if (!answer.granted) needs_prevote_ = true;
    running_for->votes.cast(from, answer.granted);
    count_votes();
}

// Accepts the sender of an AppendEntries or InstallSnapshot as the leader. Returns false if the
// message must be ignored.
template <class Unused>
inline bool basic_consensus<Unused>::follow(node_id from, term_t term) noexcept {
    const auto* leads_us = role_.template get_if<follower_state>();
    const bool known = leads_us != nullptr && leads_us->leader == from && term == gate_.term();
    if (!known && !follow_new_leader(from, term)) return false;
    contact_.on_message(now_);
    timer_.put_off(now_);
    return true;
}

template <class Unused>
[[gnu::noinline]] inline bool basic_consensus<Unused>::follow_new_leader(node_id from,
                                                                         term_t term) noexcept {
    if (term < gate_.term()) return false;
    if (leads() && term == gate_.term()) {  // A term cannot have two leaders.
        reject();
        return false;
    }
    const auto* following = role_.template get_if<follower_state>();
    if (term > gate_.term() || following == nullptr || following->leader != from) {
        if (following != nullptr && term == gate_.term() && following->leader) {
            reject();
            return false;
        }
        if (leader_state* office = leading(); office && office->transfer)
            if (office->transfer->target == from) end_transfer({});  // The transfer has succeeded.
        become_follower(term, from);
        needs_prevote_ = false;
        timer_.leader_found(now_, options_, random_);
        record_campaign(from);
    }
    return true;
}

// Handles AppendEntries (Raft §5.3). The steps are numbered as in Figure 2, and flush_reply() sends
// the reply.
template <class Unused>
inline void basic_consensus<Unused>::handle_append_entries(node_id from,
                                                           const append_request& request) noexcept {
    // Step 1: reject a request from an earlier term. The reply makes its sender step down.
    if (request.term < gate_.term()) {
        append_reply stale;
        stale.term = gate_.term();
        stale.rejected = request.previous.index;
        return send_when_durable(from, stale);
    }
    if (from != leader() && !accepts_leader(from, request)) return reject();
    if (!follow(from, request.term)) return;
    stir();
    reply_.on_request(request);
    if (snapshots_.blocks_append()) return;  // The leader will send the entries again.
    check_and_append(request);
}

// Validates the entries, and appends them if the logs match just before them.
template <class Unused>
inline void basic_consensus<Unused>::check_and_append(const append_request& request) noexcept {
    run_view entries = request.entries;
    const log_id previous = request.previous;
    bool has_members = false;
    if (!entries.empty()) {
        if (entries.owner == nullptr || entries.first != previous.index.next() ||
            entries.term > request.term || entries.term < previous.term) {
            return reject();
        }
        const run_check found =
            check_run(entries.span(), entries.first, entries.term, entries.count);
        if (!found.sound) return reject();
        has_members = found.has_members;
        entries.commands_only = found.commands_only;  // The sender's flag is not trusted.
    }
    if (previous.index < log_.base().index) return append_above_base(request, entries, has_members);
    // Step 2: the log must contain the previous entry. By induction, all earlier ones then match.
    if (log_.term_at(previous.index) != previous.term || previous.index > log_.last_index())
        return reject_append(previous.index, previous.term);
    append_matching(entries, previous.index, request, has_members);
}

// Skips the entries up to the base, which are committed and therefore match.
template <class Unused>
[[gnu::noinline]] inline void basic_consensus<Unused>::append_above_base(
    const append_request& request, const run_view& entries, bool has_members) noexcept {
    const index_t base = log_.base().index;
    if (entries.empty() || entries.last() <= base) {
        // A follower without a state may have moved its log to a snapshot that the leader is still
        // sending, and must report that. Otherwise the base would end a leader's probe too early.
        const index_t last = entries.empty() ? request.previous.index : entries.last();
        reply_.on_match(snapshots_.needs_install() ? base : last);
        reply_.schedule();
        return;
    }
    // The run includes the entry at the base, so it must have the base's term.
    if (entries.term != log_.base().term) return reject();
    append_matching(entries.slice(base.next(), entries.last()), base, request, has_members);
}

// Requires that the entries are valid, and that the log matches the leader's up to `previous`.
template <class Unused>
[[gnu::always_inline]] inline void basic_consensus<Unused>::append_matching(
    const run_view& entries, index_t previous, const append_request& request,
    bool has_members) noexcept {
    // A full tail drops new entries only if the state machine can free memory. Uncommitted entries
    // need further messages to be committed or replaced, and the leader's limits bound their size.
    const bool machine_lags = apply_.applied() < durable_commit();
    const bool full =
        log_.tail().block_bytes_held() > options_.tail_bytes_max || host_memory_is_full();
    if (full && machine_lags && !entries.empty() && !evict_if_commit_stalls(request)) return;
    const index_t matched = entries.empty() ? previous : entries.last();
    if (!entries.empty() && !store_entries(entries, has_members)) return reject();
    reply_.on_match(matched);
    // Step 5: advance the commit index, but only over matching entries.
    raise_commit(std::min(request.commit, matched));
    reply_.schedule_if_advanced(stable_.stable());
    if (!entries.empty() && matched <= stable_.stable()) reply_.schedule();
    if (fence_.up()) lift_fence();
}

// Dropping entries bounds a slow follower's backlog, but stops the cluster if the quorum needs this
// follower. The backlog then leaves the memory, and is read from the disk as in a replay. Returns
// true if new entries may be stored.
template <class Unused>
[[gnu::noinline]] inline bool basic_consensus<Unused>::evict_if_commit_stalls(
    const append_request& request) noexcept {
    if (reply_.on_dropped(request, now_) < options_.election_timeout_min / 2) return false;
    apply_.keep_borrowed(log_.tail());
    log_.tail().evict_all(durable_commit());
    return log_.tail().block_bytes_held() <= options_.tail_bytes_max;
}

// Steps 3 and 4: skips the entries that the log has, truncates it at the first conflict, and
// appends the rest. A delayed request therefore removes nothing. Returns false if
// the entries contradict committed ones.
template <class Unused>
inline bool basic_consensus<Unused>::store_entries(const run_view& entries,
                                                   bool has_members) noexcept {
    if (entries.first > log_.last_index() && !has_members) {  // The common case.
        log_.append(entries);
        return true;
    }
    return store_overlapping(entries, has_members);
}

template <class Unused>
[[gnu::noinline]] inline bool basic_consensus<Unused>::store_overlapping(
    const run_view& entries, bool has_members) noexcept {
    const index_t last = log_.last_index();
    const index_t overlap = std::min(entries.last(), last);
    index_t fresh = entries.first;
    if (overlap >= entries.first) {
        fresh = std::min(log_.terms().first_other(entries.first, entries.term), overlap.next());
    }
    if (fresh > entries.last()) return true;  // The log has all of them.
    if (fresh <= last) {
        // Committed entries are never truncated. Only a faulty leader requests that.
        if (fresh <= commit_ || fresh <= log_.base().index) return false;
        const ticket lent = stable_.issued();
        log_.truncate(fresh, lent);
        stable_.truncate(fresh);
        if (members_.truncate(fresh)) members_in_force();
        if (persist_cursor_.index > fresh) persist_cursor_ = {fresh, 0, 0, 0};
    }
    if (fresh == entries.first) {
        log_.append(entries);
    } else {
        log_.append(entries.slice(fresh, entries.last()));
    }
    if (!has_members) return true;
    bool changed = false;
    for (const entry_view entry : entries) {
        if (entry.kind != entry_kind::membership || entry.at.index < fresh) continue;
        result<configuration> next = decode_configuration(entry.body);
        if (!next) continue;  // check_run() has validated the entry.
        next->index = entry.at.index;
        if (directories_.forget_namesakes(members_.latest(), *next)) book_changed();
        members_.append(std::move(*next));
        changed = true;
    }
    if (changed) {
        forget_removed();
        members_in_force();
    }
    return true;
}

template <class Unused>
[[gnu::noinline]] inline void basic_consensus<Unused>::reject_append(index_t previous,
                                                                     term_t term) noexcept {
    // The hint lets the leader skip entire terms (Raft §5.3, last paragraph).
    reply_.on_mismatch(previous, log_.terms().last_not_above(previous.previous(), term));
}

template <class Unused>
inline void basic_consensus<Unused>::raise_commit(index_t to) noexcept {
    if (to <= commit_) return;
    const index_t before = commit_;
    commit_ = std::min(to, log_.last_index());
    if (commit_ > before) members_committed(before);
}

// Sends the reply to AppendEntries. The term must be durable first, or the node could follow an
// older leader after a crash, and overwrite the entries that it has acknowledged.
template <class Unused>
inline void basic_consensus<Unused>::flush_reply() noexcept {
    if (!gate_.term_and_vote_are_durable()) return;
    const node_id to = leader();
    if (!to || leads() || !may_acknowledge()) return reply_.cancel();
    send_now<append_reply>(to, reply_.take(gate_.term(), stable_.stable()));
}

// Handles the reply to AppendEntries, which also confirms a ReadIndex round (thesis §6.4).
template <class Unused>
inline void basic_consensus<Unused>::handle_append_entries_reply(
    node_id from, const append_reply& reply) noexcept {
    if (reply.term > gate_.term()) return become_follower(reply.term, {});
    leader_state* office = leading();
    if (office == nullptr || reply.term < gate_.term()) return;
    progress* each = peer(from);
    if (each == nullptr) return reject();
    if (reply.match > log_.last_index() || reply.read_round > office->reads.round())
        return reject();
    each->heard_at = now_;
    each->reachable = true;
    if (!std::exchange(each->present, true)) touch();
    if (reply.read_round > each->read_round) {
        each->read_round = reply.read_round;
        confirm_reads();
    }
    if (each->is_snapshotting()) {
        // The follower has caught up without the snapshot (scenario D81).
        if (reply.match >= log_.base().index && each->accept(reply.match)) {
            snapshot_effects(cancel_ship{from});
            each->become_probing(reply.match.next());
            try_commit();
        }
        return;
    }
    if (reply.rejected) {
        if (each->proves_rollback(reply.rejected, reply.read_round, office->reads.round())) {
            reset_progress(*each);
            rolled_back_ = from;
        }
        // A rejection also carries a match index, which the follower may not repeat soon.
        if (each->accept(reply.match)) try_commit();
        const log_id ours = log_.terms().last_not_above(reply.conflict.index, reply.conflict.term);
        each->refuse(reply.rejected, std::min(ours.index, reply.conflict.index));
        touch();
        return;
    }
    const bool rose = each->accept(reply.match);
    if (!rose && reply.match == each->match() && reply.match.next() == each->next())
        each->probe_answered();
    if (rose && reply.match > commit_) try_commit();
    if (each->next() <= log_.last_index()) touch();  // The send window has space again.
    if (office->transfer) advance_transfer();
}

}  // namespace core

RAFTKIT_NAMESPACE_END
