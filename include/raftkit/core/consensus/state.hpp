#pragma once
// Construction, status, and the helpers with which the other files announce and send.

#include <raftkit/base/detail/few.hpp>
#include <raftkit/core/consensus.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace core {

template <class Unused>
inline basic_consensus<Unused>::basic_consensus(const identity& who, const core::options& numbers,
                                                recovered&& found, u64 seed,
                                                shared_blocks* shared) noexcept
    : who_(who),
      options_(numbers),
      lease_timeout_(numbers.election_timeout_min),
      promise_timeout_(numbers.election_timeout_min),
      random_(seed),
      hard_(found.hard),
      book_(std::move(found.peers)),
      fence_(found.fence),
      shared_(shared),
      builder_(pool_, shared),
      log_(found.base.at, std::move(found.term_runs), found.last.index),
      members_(std::move(found.base.members)),
      stable_(found.last.index),
      newest_(std::move(found.snapshot)) {
    // The rare turn that has more to say than all before it must not allocate either.
    // A hosted group saves the memory instead.
    for (turn& each : turns_) {
        if (shared != nullptr) break;
        each.out.send.reserve(peers_max * 2);
        each.out.apply.reserve(8);
        each.append.reserve(8);
    }
    log_.tail().count_in(shared);
    for (const auto& [id, incarnation] : book_.incarnations) book_order_.push_back(id);
    for (configuration& each : found.members) members_.append(std::move(each));
    if (members_.latest().members.empty()) book_.newcomer = true;
    superseded_ = book_.find(who_.self) != 0;
    // Replies are addressed by id, so a vote for one directory may be delivered to another.
    rounds_ = who_.incarnation >> 32 << 32;
    if (found.machine_has_base) machine_base_ = log_.base().index;
    if (newest_ && newest_->id.at.index >= machine_base_) {
        // Start plan row 7: persist the reset before anything else is acknowledged.
        const bool keeps = log_.terms().contains(newest_->id.at);
        if (!keeps) reset_log_to(*newest_);
    }
    commit_ = std::max(hard_.commit_hint, log_.base().index);
    if (newest_) commit_ = std::max(commit_, newest_->id.at.index);
    // What a durable machine applied was committed, whatever the hint still says.
    commit_ = std::max(commit_, found.machine_applied);
    commit_ = std::min(commit_, log_.last_index());
    opening_restore_ = newest_.has_value() && !found.restore_skipped;
    flow_.machine_lost = found.needs_install;
    applied_ = handed_ = found.restore_skipped ? std::max(found.machine_applied, log_.base().index)
                                               : log_.base().index;
    apply_cursor_.index = handed_.next();
    persist_cursor_.index = log_.last_index().next();
    announced_ = {role_kind::follower, hard_.term, {}};
    announce_members(members_.latest());
    forget_removed();
    forget_unnamed_learners();
    try_join();
}

template <class Unused>
inline role_kind basic_consensus<Unused>::role() const noexcept {
    if (leads()) return role_kind::leader;
    const auto* running_for = role_.template get_if<candidate_state>();
    if (running_for == nullptr) return role_kind::follower;
    return running_for->pre ? role_kind::pre_candidate : role_kind::candidate;
}

template <class Unused>
inline node_id basic_consensus<Unused>::leader() const noexcept {
    if (leads()) return who_.self;
    const auto* following = role_.template get_if<follower_state>();
    return following != nullptr ? following->leader : node_id{};
}

template <class Unused>
inline void basic_consensus<Unused>::hard_changed() noexcept {
    ++hard_version_;
    dirty_ |= hard_dirty;
    touch();
}

template <class Unused>
inline void basic_consensus<Unused>::book_changed() noexcept {
    ++book_version_;
    dirty_ |= book_dirty;
    touch();
}

template <class Unused>
inline void basic_consensus<Unused>::reject() noexcept {
    ++rejected_;
    status_stale_ = true;
}

template <class Unused>
inline void basic_consensus<Unused>::announce_role() noexcept {
    const role_change now{role(), hard_.term, leader()};
    if (now.role == announced_.role && now.term == announced_.term &&
        now.leader == announced_.leader)
        return;
    announced_ = now;
    out().rare.role = now;
    out().has |= effects::rarely;
    touch();
}

template <class Unused>
inline void basic_consensus<Unused>::announce_members(const configuration& now) noexcept {
    out().rare.members = now;
    out().has |= effects::rarely;
    touch();
}

template <class Unused>
template <class Body, class... Fields>
[[gnu::always_inline]] inline void basic_consensus<Unused>::send_now(
    node_id to, const Fields&... fields) noexcept {
    const auto make = [&] { return message(std::in_place_type<Body>, fields...); };
    filling_->out.has |= effects::sending;
    add(filling_->out.send, to, who_.incarnation, made_there<decltype(make)>{make});
}

template <class Unused>
template <class Body>
void basic_consensus<Unused>::send_held(node_id to, const stamp& needs, const Body& body) noexcept {
    if (needs.reached(durable_)) {
        send_now<Body>(to, body);
        return;
    }
    if (held_.size() >= held_messages_max) make_room_to_hold(to);
    held_message& waiting = held_.emplace_back();
    waiting.needs = needs;
    waiting.term = hard_.term;
    waiting.mail.peer = to;
    waiting.mail.incarnation = who_.incarnation;
    waiting.mail.body.template emplace<Body>(body);
}

// A stalled disk must not cost memory without end. Any message may be lost: whoever misses a vote,
// a reply or an introduction asks again. So the oldest goes: the same peer's, which the new one
// outdates, and only else another's, so that nobody displaces what is meant for others.
template <class Unused>
inline void basic_consensus<Unused>::make_room_to_hold(node_id to) noexcept {
    auto oldest =
        detail::first_where(held_, [to](const held_message& each) { return each.mail.peer == to; });
    held_.erase(oldest != held_.end() ? oldest : held_.begin());
}

// A held reply whose term has passed is dropped: it would speak for a promise that was overtaken.
template <class Unused>
[[gnu::noinline]] inline void basic_consensus<Unused>::release_held() noexcept {
    std::size_t kept = 0;
    for (held_message& each : held_) {
        if (each.term != hard_.term) continue;
        if (each.needs.reached(durable_)) {
            out().send.push_back(each.mail);
            out().has |= effects::sending;
        } else {
            held_[kept++] = each;
        }
    }
    held_.resize(kept);
}

template <class Unused>
inline void basic_consensus<Unused>::stop(error why) noexcept {
    if (stopped_) return;
    if (leader_state* office = leading()) fail_reads(*office);
    stopped_ = why ? why : error{errc::stopped, 0, "core.stop"};
    held_.clear();
    reply_ = {};
    log_.tail().count_in(nullptr);
    count_in_host(0);
    touch();
}

template <class Unused>
inline result<void> basic_consensus<Unused>::reconfigure(const core::options& numbers) noexcept {
    if (result<void> valid = numbers.validate(); !valid) return valid.why();
    options_ = numbers;
    lease_timeout_ = std::min(lease_timeout_, numbers.election_timeout_min);
    promise_timeout_ = std::max(promise_timeout_, numbers.election_timeout_min);
    touch();
    return {};
}

template <class Unused>
inline instant basic_consensus<Unused>::deadline() const noexcept {
    if (!running()) return never;
    if (!started_) return {};
    instant next = never;
    if (const leader_state* office = leading()) {
        next = earliest(next, office->heartbeat_at);
        next = earliest(next, earliest(office->notice_at, office->send_at));
        if (options_.check_quorum) next = earliest(next, office->quorum_at);
        if (office->transfer) next = earliest(next, office->transfer->deadline);
    } else {
        next = earliest(next, timer_.deadline());
    }
    // Of the nodes that may not vote, only a founder introduces itself. A hosted group does not
    // wake up for the others.
    const bool introduces = shared_ != nullptr ? waits_to_bootstrap() : !may_vote();
    if (introduces || fence_.up() || flow_.machine_lost) next = earliest(next, introduce_at_);
    return next;
}

template <class Unused>
inline const core::status& basic_consensus<Unused>::status() const noexcept {
    if (!status_stale_) return status_;
    status_stale_ = false;
    core::status& s = status_;
    s.role = role();
    s.term = hard_.term;
    s.leader = leader();
    s.voted_for = hard_.voted_for;
    s.first = log_.first();
    s.last = log_.last_index();
    s.last_term = log_.last().term;
    s.stable = stable_.stable();
    s.commit = commit_;
    s.applied = applied_;
    s.snapshot = newest_ ? newest_->id.at.index : index_t{};
    s.snapshot_term = newest_ ? newest_->id.at.term : term_t{};
    s.joined = may_vote();
    s.awaits_founding = !options_.founds_cluster && !founding_seen_ && waits_to_bootstrap();
    s.fenced = fence_.up();
    s.needs_install = flow_.machine_lost;
    s.joint = members_.latest().joint;
    s.stopped = !running();
    s.stop_cause = stopped_;
    s.tail_bytes = log_.tail().block_bytes_held();
    s.uncommitted_bytes = leads() ? uncommitted_bytes_ : 0;
    s.rejected = rejected_;
    s.elections = elections_;
    s.leaderships = leaderships_;
    s.peer_count = 0;
    s.serving_reads = false;
    s.spare_voters = 0;
    s.transfer_target = s.needs_upgrade = {};
    const leader_state* office = leading();
    if (office == nullptr) return s;
    s.serving_reads = commit_ >= office->barrier && !fence_.up();
    if (office->transfer) s.transfer_target = office->transfer->target;
    const member* self = members_.latest().find(who_.self);
    u32 answering = self != nullptr && votes_incoming(*self) ? 1 : 0;
    for (const progress& each : office->peers) {
        if (s.peer_count == peers_max) break;
        const member* known = members_.latest().find(each.id);
        answering += known != nullptr && votes_incoming(*known) && answers(each);
        if (known != nullptr && !can_read(each) && programs_->running_at(each.id) != nullptr &&
            each.heard_at + options_.election_timeout_min > now_)
            s.needs_upgrade = each.id;
        const u64 lag = s.last.value > each.match().value ? s.last.value - each.match().value : 0;
        s.peers[s.peer_count++] = {each.id,
                                   known != nullptr ? known->role : member_role::none,
                                   each.mode(),
                                   each.reachable,
                                   each.alive_at() + options_.election_timeout_min > now_,
                                   each.match(),
                                   each.next(),
                                   lag,
                                   each.window().bytes()};
    }
    const u32 majority = office->voters.incoming_count / 2 + 1;
    s.spare_voters = answering - std::min(answering, majority);
    return s;
}

}  // namespace core

RAFTKIT_NAMESPACE_END
