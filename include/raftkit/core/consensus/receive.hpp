#pragma once
// Messages from peers. Nothing in them is trusted: ids, terms, lengths and checksums are judged
// first, and what fails is counted and dropped.

#include <raftkit/core/consensus.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace core {

template <class Unused>
inline void basic_consensus<Unused>::receive(const envelope& mail) noexcept {
    if (!running() || is_superseded()) return;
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
    if (!running() || is_superseded()) return false;
    if (progress* each = peer(from)) {
        status_stale_ |= each->activity.add(bytes, now_, each->heard_at, options_);
        return false;
    }
    if (!heard_ || from != leader()) return false;
    if (!leader_activity_.add(bytes, now_, heard_at_, options_)) return false;
    timer_.put_off(now_);
    if (now_ >= std::max(heard_at_, keepalive_at_) + options_.heartbeat_interval) {
        keepalive_at_ = now_;
        reply_.due = true;
        stir();
    }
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
    vote_reply reply;
    reply.round = asked.round;
    reply.pre = asked.pre;
    reply.term = hard_.term;
    // A transfer breaks stickiness, but only for those who may be handed the lead (scenario A14).
    const bool forced = asked.forced && members_.latest().votes(from);
    const bool kept_by_leader = sticky() && !forced;
    if (asked.pre) {
        // A PreVote changes neither the term, the vote nor the timer (known bug 4).
        reply.granted = asked.term > hard_.term && !kept_by_leader && may_vote() &&
                        at_least_as_new_as_ours(asked.last);
        if (reply.granted) reply.term = asked.term;
        if (reply.granted && shared_ != nullptr) yield_to_pre_candidate(from, asked.last);
        return send_held(from, now_stamp(), reply);
    }
    if (asked.term < hard_.term || kept_by_leader) return send_held(from, now_stamp(), reply);
    if (asked.term > hard_.term) {
        if (leader_state* office = leading(); office != nullptr && office->transfer) {
            const bool handed_over = office->transfer->target == from;
            end_transfer(handed_over
                             ? error{}
                             : error{errc::leader_changed, 0, detail::core_errors.transfer});
        }
        become_follower(asked.term, {});
    }
    reply.term = hard_.term;
    const bool free = !hard_.voted_for || hard_.voted_for == from;
    const bool follows = role_.template is<follower_state>() && !leader();
    if (free && follows && may_vote() && at_least_as_new_as_ours(asked.last)) {
        reply.granted = true;
        if (hard_.voted_for != from) {
            hard_.voted_for = from;
            hard_changed();
        }
        timer_.restart(now_, options_, random_);
    }
    send_held(from, now_stamp(), reply);
}

// Handles the reply to RequestVote or PreVote.
template <class Unused>
inline void basic_consensus<Unused>::handle_request_vote_reply(node_id from,
                                                               const vote_reply& answer) noexcept {
    candidate_state* running_for = campaigning();
    // A refusal from a later term ends any campaign: the term is taken over, the vote is not (known
    // bugs 5, 6).
    if (!answer.granted && answer.term > hard_.term) return become_follower(answer.term, {});
    if (running_for == nullptr) return;
    if (answer.pre != running_for->pre || answer.round != running_for->round)
        return;  // known bug 3
    if (!members_.latest().votes(from)) return reject();
    const term_t asked = running_for->pre ? hard_.term.next() : hard_.term;
    if (answer.granted && answer.term != asked) return reject();  // known bug 2
    running_for->votes.cast(from, answer.granted);
    count_votes();
}

// A message only a leader sends. Returns false if it must not be looked at.
template <class Unused>
inline bool basic_consensus<Unused>::follow(node_id from, term_t term) noexcept {
    const auto* leads_us = role_.template get_if<follower_state>();
    const bool known = leads_us != nullptr && leads_us->leader == from && term == hard_.term;
    if (!known && !follow_anew(from, term)) return false;
    heard_ = true;
    heard_at_ = now_;
    timer_.put_off(now_);
    return true;
}

template <class Unused>
[[gnu::noinline]] inline bool basic_consensus<Unused>::follow_anew(node_id from,
                                                                   term_t term) noexcept {
    if (term < hard_.term) return false;
    if (leads() && term == hard_.term) {  // two leaders in one term: somebody lies
        reject();
        return false;
    }
    const auto* following = role_.template get_if<follower_state>();
    if (term > hard_.term || following == nullptr || following->leader != from) {
        if (following != nullptr && term == hard_.term && following->leader) {
            reject();
            return false;
        }
        if (leader_state* office = leading(); office && office->transfer)
            if (office->transfer->target == from) end_transfer({});  // it leads: as was asked
        become_follower(term, from);
        timer_.leader_found(now_, options_, random_);
        record_campaign(from);
    }
    return true;
}

// Handles AppendEntries (Raft §5.3). flush_reply() sends the reply.
template <class Unused>
inline void basic_consensus<Unused>::handle_append_entries(node_id from,
                                                           const append_request& request) noexcept {
    if (request.term < hard_.term) {
        append_reply stale;  // tells an old leader that its term is over
        stale.term = hard_.term;
        stale.rejected = request.previous.index;
        return send_held(from, now_stamp(), stale);
    }
    if (from != leader() && !accepts_leader(from, request)) return reject();
    if (!follow(from, request.term)) return;
    stir();
    leaders_commit_ = request.commit;
    reply_.read_round = std::max(reply_.read_round, request.read_round);
    if (request.entries.empty() || request.read_round > reply_.answered_round) reply_.due = true;
    if (flow_.past_return()) return;  // the log is about to be replaced
    take_entries(request);
}

// Log matching (Raft §5.3): believes the entries only if ours agrees with the leader's just before
// them.
template <class Unused>
inline void basic_consensus<Unused>::take_entries(const append_request& request) noexcept {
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
        entries.commands_only = found.commands_only;  // whatever its sender says
    }
    if (previous.index < log_.base().index) return take_above_base(request, entries, has_members);
    if (log_.term_at(previous.index) != previous.term || previous.index > log_.last_index())
        return refuse_append(previous.index, previous.term);
    take_sound(entries, previous.index, request.commit, has_members);
}

// What lies at or below the base is committed and equal (known bug 56): only the part above counts.
template <class Unused>
[[gnu::noinline]] inline void basic_consensus<Unused>::take_above_base(
    const append_request& request, const run_view& entries, bool has_members) noexcept {
    const index_t base = log_.base().index;
    if (entries.empty() || entries.last() <= base) {
        const index_t last = entries.empty() ? request.previous.index : entries.last();
        verified_ = std::max(verified_, std::min(last, base));
        reply_.due = true;
        return;
    }
    // The run holds the entry at the base as well, so it has the base's term, or its leader lies.
    if (entries.term != log_.base().term) return reject();
    take_sound(entries.slice(base.next(), entries.last()), base, request.commit, has_members);
}

// They are sound and connect to our log, behind `previous`.
template <class Unused>
[[gnu::always_inline]] inline void basic_consensus<Unused>::take_sound(const run_view& entries,
                                                                       index_t previous,
                                                                       index_t commit,
                                                                       bool has_members) noexcept {
    // A full tail waits for the machine, which frees it. Entries that are not committed yet don't:
    // only what this leader sends can commit or replace them, and its own limits bound them.
    const bool machine_lags = applied_ < std::min(commit_, stable_.stable());
    const bool full =
        log_.tail().block_bytes_held() > options_.tail_bytes_max || host_memory_is_full();
    if (full && machine_lags && !entries.empty()) return;
    const index_t matched = entries.empty() ? previous : entries.last();
    // Not stored: a peer that lies about committed entries. Ours are not what it sent.
    if (!entries.empty() && !store_entries(entries, has_members)) return reject();
    verified_ = std::max(verified_, matched);
    // Only what is known to match may be committed (known bug 18).
    raise_commit(std::min(commit, matched));
    if (std::min(verified_, stable_.stable()) > reply_.acked) reply_.due = true;
    if (!entries.empty() && matched <= stable_.stable()) reply_.due = true;
    if (fence_.up()) lift_fence();
}

// Cuts a repeated prefix, truncates from the first conflict only, appends the rest (known bug 17).
// Returns false if they contradict what is committed.
template <class Unused>
inline bool basic_consensus<Unused>::store_entries(const run_view& entries,
                                                   bool has_members) noexcept {
    if (entries.first > log_.last_index() && !has_members) {  // nearly always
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
    if (fresh > entries.last()) return true;  // nothing new
    if (fresh <= last) {
        // A committed entry never conflicts; a leader that says so lost it or lies (known bug 50).
        if (fresh <= commit_ || fresh <= log_.base().index) return false;
        const ticket lent = stable_.issued();
        log_.truncate(fresh, lent);
        stable_.truncate(fresh);
        if (members_.truncate(fresh)) members_in_force();
        if (persist_cursor_.index > fresh) persist_cursor_ = {fresh, 0, 0, 0};
        if (apply_cursor_.index > fresh) apply_cursor_ = {fresh, 0, 0, 0};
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
        if (!next) continue;  // check_run decoded it already
        next->index = entry.at.index;
        forget_namesakes(members_.latest(), *next);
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
[[gnu::noinline]] inline void basic_consensus<Unused>::refuse_append(index_t previous,
                                                                     term_t term) noexcept {
    reply_.due = true;
    reply_.refuses = true;
    reply_.rejected = previous;
    // Our newest entry that can still be the leader's: it skips whole terms at once (Raft §5.3,
    // last paragraph).
    reply_.conflict = log_.terms().last_not_above(previous.previous(), term);
}

template <class Unused>
inline void basic_consensus<Unused>::raise_commit(index_t to) noexcept {
    if (to <= commit_) return;
    const index_t before = commit_;
    commit_ = std::min(to, log_.last_index());
    if (commit_ > before) members_committed(before);
}

// One reply a poll: a watermark of what is durable and equal to the leader's log. It can't
// acknowledge an entry that was overwritten since, because both halves of the minimum are lowered
// by truncation.
template <class Unused>
inline void basic_consensus<Unused>::flush_reply() noexcept {
    if (!hard_is_durable()) return;
    const node_id to = leader();
    if (!to || leads() || !may_acknowledge()) {
        reply_.due = reply_.refuses = false;
        return;
    }
    const index_t match = std::min(verified_, stable_.stable());
    const index_t rejected = reply_.refuses ? reply_.rejected : index_t{};
    const log_id conflict = reply_.refuses ? reply_.conflict : log_id{};
    send_now<append_reply>(to, hard_.term, match, rejected, conflict, reply_.read_round);
    reply_.answered_round = reply_.read_round;
    reply_.acked = match;
    reply_.due = reply_.refuses = false;
}

// Handles the reply to AppendEntries, which also confirms a ReadIndex round (thesis §6.4).
template <class Unused>
inline void basic_consensus<Unused>::handle_append_entries_reply(
    node_id from, const append_reply& reply) noexcept {
    if (reply.term > hard_.term) return become_follower(reply.term, {});
    leader_state* office = leading();
    if (office == nullptr || reply.term < hard_.term) return;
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
        // It caught up by itself (scenario D81): the shipment is not needed any more.
        if (reply.match >= log_.base().index && each->accept(reply.match)) {
            snapshot_effects(cancel_ship{from});
            each->become_probing(reply.match.next());
            try_commit();
        }
        return;
    }
    if (reply.rejected) {
        // It refuses this one and still tells what it has: it will not say that again soon.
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
    if (each->next() <= log_.last_index()) touch();  // the window has room again
    if (office->transfer) advance_transfer();
}

// Handles TimeoutNow, with which the leader transfers leadership (thesis §3.10).
template <class Unused>
inline void basic_consensus<Unused>::handle_timeout_now(node_id from,
                                                        const timeout_now& order) noexcept {
    if (order.term != hard_.term || from != leader()) return;
    if (!may_campaign()) return;  // a learner never leaves follower by any door (known bug 9)
    campaign(true);
}

}  // namespace core

RAFTKIT_NAMESPACE_END
