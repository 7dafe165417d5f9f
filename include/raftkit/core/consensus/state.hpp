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
      random_(seed),
      shared_(shared),
      builder_(pool_, shared),
      gate_(found.hard),
      log_(found.base.at, std::move(found.term_runs), found.last.index),
      members_(std::move(found.base.members)),
      snapshots_(found),
      directories_(std::move(found.peers), who.self),
      fence_(found.fence),
      stable_(found.last.index),
      contact_(numbers) {
    // Reserve enough that even an unusually busy event-loop iteration does not allocate.
    // A hosted group saves the memory instead.
    for (turn& each : turns_) {
        if (shared != nullptr) break;
        each.out.send.reserve(peers_max * 2);
        each.out.apply.reserve(8);
        each.append.reserve(8);
    }
    log_.tail().count_in(shared);
    for (configuration& each : found.members) members_.append(std::move(each));
    if (members_.latest().members.empty()) directories_.mark_newcomer();
    // Replies are addressed by id, so a vote for one directory may be delivered to another.
    rounds_ = who_.incarnation >> 32 << 32;
    const log_id snapshot = snapshots_.newest_at();
    if (snapshots_.newest() && snapshot.index >= snapshots_.machine_base()) {
        // Start plan row 7: persist the reset before anything else is acknowledged.
        if (!log_.terms().contains(snapshot)) reset_log_to(*snapshots_.newest());
    }
    const index_t base = log_.base().index;
    commit_ = std::max(found.hard.commit_hint, std::max(base, snapshot.index));
    // Entries that a durable state machine has applied are committed, even if the hint is older.
    commit_ = std::max(commit_, found.machine_applied);
    commit_ = std::min(commit_, log_.last_index());
    apply_.restart_after(found.restore_skipped ? std::max(found.machine_applied, base) : base);
    persist_cursor_.index = log_.last_index().next();
    announced_ = {role_kind::follower, gate_.term(), {}};
    announce_members(members_.latest());
    forget_removed();
    if (directories_.forget_unnamed_learners(members_.latest(), who_.self)) book_changed();
    try_become_founder();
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
inline void basic_consensus<Unused>::book_changed() noexcept {
    gate_.on_book_changed();
    touch();
}

template <class Unused>
inline void basic_consensus<Unused>::reject() noexcept {
    ++rejected_;
    status_stale_ = true;
}

template <class Unused>
inline void basic_consensus<Unused>::announce_role() noexcept {
    const role_change now{role(), gate_.term(), leader()};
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

// Sends a message once the term, the vote, the peer book and any reset of the log are durable.
template <class Unused>
[[gnu::noinline]] inline void basic_consensus<Unused>::send_when_durable(
    node_id to, const message& body) noexcept {
    gate_.submit({to, who_.incarnation, body}, out().send);
    if (!out().send.empty()) out().has |= effects::sending;
}

template <class Unused>
[[gnu::noinline]] inline void basic_consensus<Unused>::release_held() noexcept {
    gate_.release(out().send);
    if (!out().send.empty()) out().has |= effects::sending;
}

template <class Unused>
inline void basic_consensus<Unused>::stop(error why) noexcept {
    if (stopped_) return;
    if (leader_state* office = leading()) fail_reads(*office);
    stopped_ = why ? why : error{errc::stopped, 0, "core.stop"};
    gate_.drop_messages();
    reply_.cancel();
    log_.tail().count_in(nullptr);
    uncount_in_host();
    touch();
}

template <class Unused>
inline result<void> basic_consensus<Unused>::reconfigure(const core::options& numbers) noexcept {
    if (result<void> valid = numbers.validate(); !valid) return valid.why();
    options_ = numbers;
    contact_.on_options_changed(options_);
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
    if (introduces || fence_.up() || snapshots_.needs_install())
        next = earliest(next, bootstrap_.next_round_at());
    return next;
}

template <class Unused>
inline const core::status& basic_consensus<Unused>::status() const noexcept {
    if (!status_stale_) return status_;
    status_stale_ = false;
    core::status& s = status_;
    s.role = role();
    s.term = gate_.term();
    s.leader = leader();
    s.voted_for = gate_.voted_for();
    s.first = log_.first();
    s.last = log_.last_index();
    s.last_term = log_.last().term;
    s.stable = stable_.stable();
    s.commit = commit_;
    s.applied = apply_.applied();
    s.snapshot = snapshots_.newest_at().index;
    s.snapshot_term = snapshots_.newest_at().term;
    s.joined = may_vote();
    s.awaits_founding = !bootstrap_.is_requested(options_) && waits_to_bootstrap();
    s.fenced = fence_.up();
    s.needs_install = snapshots_.needs_install();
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
        if (known != nullptr && !supports_level(each) &&
            programs_->running_at(each.id) != nullptr &&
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
