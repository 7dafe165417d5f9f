#pragma once
// A turn: what the state machines ordered is carried out, then they call each other and the
// policies, and jobs go to the work executor. Included by snapshots.hpp alone.

#include <raftkit/base/detail/owned.hpp>
#include <raftkit/node/detail/snapshots.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace detail {

template <class Parts>
snapshot_manager<Parts>::snapshot_manager(Parts& parts)
    : parts_(parts),
      coordinator_(install_, parts.options.for_snapshots(), parts.self),
      pins_(parts.options.snapshot_lease),
      sender_(parts.snapshots, pins_, parts.options.for_snapshots(), parts.self.incarnation,
              parts.options.heartbeat_interval, parts.port()),
      receiver_(parts.snapshots, install_, pins_, parts.options.for_snapshots(),
                parts.self.incarnation, parts.options.heartbeat_interval * 5,
                parts.options.message_bytes_max, parts.port()),
      calls_(parts.snapshots, parts.port()),
      scrubber_(parts.snapshots, parts.port()),
      save_slot_(detail::quota_of(parts.policies), bulk_use::save, parts.port()),
      install_slot_(detail::quota_of(parts.policies), bulk_use::receive, parts.port()) {
    receiver_.ask_first(detail::readable_check_of(parts.machine));
}

// ---- life ----

template <class Parts>
void snapshot_manager<Parts>::listed(const std::vector<snapshot_manifest>& listing) {
    coordinator_.listed(listing, parts_.now);
    if constexpr (forgetting_store<store>) receiver_.opened(parts_.now);
    if (listing.empty()) return;
    const snapshot_meta& newest = listing.front().meta;
    snapshot_bytes_ = newest.bytes;
    if (!newest.installing) return;
    settle_first_ = newest.id;
    watches_stable_ = true;
}

// A durable machine has a state to save, and to cut the log at, before anything is applied to it.
template <class Parts>
void snapshot_manager<Parts>::starts_at(index_t applied) noexcept {
    if (!is_durable(parts_.machine)) return;
    coordinator_.applied(applied);
    last_command_ = applied;
    (void)marks_.machine_synced(applied);
}

template <class Parts>
void snapshot_manager<Parts>::serving(bool on) {
    if (serving_ == on) return;
    serving_ = on;
    serving_since_ = parts_.now;
    coordinator_.serving(on);
    ask_trigger_ = ask_compaction_ = on;
    if (on && cuts_at_machine()) set_mark();
    if (on) scrubber_.every(parts_.options.snapshot_scrub_interval, parts_.now);
}

template <class Parts>
void snapshot_manager<Parts>::reconfigure() {
    coordinator_.reconfigure(parts_.options.for_snapshots());
    sender_.reconfigure(parts_.options.for_snapshots());
    receiver_.reconfigure(parts_.options.for_snapshots());
    pins_.set_idle(parts_.options.snapshot_lease);
    if (serving_) scrubber_.every(parts_.options.snapshot_scrub_interval, parts_.now);
}

template <class Parts>
void snapshot_manager<Parts>::close(instant deadline) {
    close_at_ = deadline;
    coordinator_.close(deadline, actions_);
    sender_.cancel_all(actions_);
    scrubber_.stop(actions_);
    ask_trigger_ = true;
    execute();
}

template <class Parts>
bool snapshot_manager<Parts>::idle() const noexcept {
    // An install past its fetch has no job of its own: it waits for a core that may have stopped.
    const bool receives = !receiver_.idle() && install_.phase() < install_phase::restoring;
    const bool saves = coordinator_.phase() != save_phase::idle;  // its capture may be on its way
    return !saves && !save_ && !merge_ && drops_.empty() && calls_.idle() && sender_.idle() &&
           !receives && scrubber_.idle() && paced_.empty() && !image_ && !restoring_.runs();
}

template <class Parts>
void snapshot_manager<Parts>::cancel_all() {
    sender_.cancel_all(actions_);
    stop_consolidating();
    if (installing() && install_.phase() < install_phase::filled) {
        receiver_.cancel(receiver_.id(), parts_.core->status().commit, actions_, true);
    }
    cancel_save();
    cancel_restore();
    execute();
}

template <class Parts>
void snapshot_manager<Parts>::give_back() noexcept {
    save_slot_.give();
    install_slot_.give();
}

// ---- what happened ----

template <class Parts>
void snapshot_manager<Parts>::effect(snapshot_effect& what) {
    if (const auto* needed = std::get_if<ship_snapshot>(&what)) return ship(*needed);
    if (const auto* answered = std::get_if<cancel_ship>(&what)) return stop_shipping(answered->to);
    if (const auto* offered = std::get_if<accept_snapshot>(&what)) return accept(*offered);
    if (const auto* useless = std::get_if<cancel_accept>(&what))
        return receiver_.cancel(useless->id, parts_.core->status().commit, actions_);
    past_gate();
}

template <class Parts>
void snapshot_manager<Parts>::machine_moved(progress_t& moved) {
    if (moved.first) {
        cost_.applied(moved.first, moved.applied, moved.bytes, moved.took);
        coordinator_.applied(moved.applied);
        ask_trigger_ = true;
    }
    if (is_durable(parts_.machine)) {
        last_command_ = moved.last_command;
        ask_compaction_ |= marks_.machine_synced(moved.synced);
    }
    note_replacement(moved);
    keep_state(moved);
    if (moved.captured) captured(moved);
    if (moved.restoring) restore_begun(moved);
    if (moved.committed) restored(moved.commit_took);
}

template <class Parts>
void snapshot_manager<Parts>::stepped(const snapshot_step& step) {
    if (consolidated(step.job)) return;
    if (save_ && step.job == &*save_) {
        save_->running = false;
        save_stepped();
    } else if (restore_job_ && step.job == &*restore_job_) {
        restore_job_->running = false;
        if (parts_.core) parts_.core->install_stepped();
        restore_stepped();
    } else if (calls_.owns(step.job)) {
        store_called();
    } else if (sender_.owns(step.job)) {
        sender_.stepped(step.job, parts_.now, actions_);
    } else if (receiver_.owns(step.job)) {
        parts_.core->install_stepped();
        receiver_.stepped(step.job, parts_.now, actions_);
        progress_.note(bulk_use::receive, receiver_.bytes_stored());
    } else if (scrubber_.owns(step.job)) {
        scrubbed();
    } else {
        drops_.erase_if([&](const auto& each) { return each.get() == step.job; });
    }
}

template <class Parts>
void snapshot_manager<Parts>::peer_changed(node_id peer, bool reachable) {
    sender_.peer_changed(peer, reachable, parts_.now, actions_);
    receiver_.peer_changed(peer, reachable, parts_.now, actions_);
}

template <class Parts>
void snapshot_manager<Parts>::role_changed(bool leads) {
    if (leads) return;
    sender_.cancel_all(actions_);
    progress_.end_all(bulk_use::send);
    followers_.clear();
}

// ---- what follows ----

template <class Parts>
void snapshot_manager<Parts>::advance() {
    while (work_job* job = paced_.take_due(parts_.now)) start(*job);
    if (save_slot_.came()) capture();
    coordinator_.advance(parts_.now, actions_);
    watch_followers();
    sender_.advance(parts_.now, actions_);
    sender_.each_queued([this](node_id to, const snapshot_meta& meta) {
        progress_.waits(
            {bulk_use::send, to, meta.id, 0, meta.bytes},
            {errc::busy, 0, "sender: snapshot_sends_max", parts_.options.snapshot_sends_max});
    });
    receiver_.advance(parts_.now, actions_);
    if (coordinator_.kept().holds_some()) ask_retention(true);
    measure();
    if (serving_) {
        scrubber_.advance(parts_.now, coordinator_.kept(), parts_.options.snapshot_chunk_bytes,
                          actions_);
        wake_policies();
    }
    if (std::exchange(ask_trigger_, false)) ask_trigger();
    if (std::exchange(ask_compaction_, false)) ask_compaction({.policy = true});
    execute();
}

// Orders may order more; they are carried out first to last, and calls are made after them. What
// is free to leave, leaves at the end.
template <class Parts>
void snapshot_manager<Parts>::execute() {
    std::size_t at = 0;
    do {
        for (; at < actions_.orders.size(); ++at) {
            snapshot_order next = std::move(actions_.orders[at]);
            carry_out(next);
        }
    } while (make_calls());
    for (outgoing_offer& each : actions_.offers) {
        // Where the log begins is said as late as possible: it moves while a snapshot is under way.
        std::get<snapshot_offer>(each.mail.body).first = parts_.core->status().first;
        parts_.transport.send(each.mail);
    }
    for (const outgoing_bulk& each : actions_.bulk) parts_.transport.send(each.mail);
    note_leaving();
    actions_.clear();
}

// False: there was none to make.
template <class Parts>
bool snapshot_manager<Parts>::make_calls() {
    const bool offered = install_.phase() == install_phase::asking;
    if (!actions_.next.any() && !offered) return false;
    const snapshot_actions::calls now = std::exchange(actions_.next, {});
    if (now.install_ended) install_ended(now.installed);
    if (offered) ask_conflict();
    if (now.compact.asked()) ask_compaction(now.compact);
    if (now.retention) ask_retention(false);
    if (now.compact_again.asked()) ask_compaction(now.compact_again);
    if (now.look_again) sender_.look_again(coordinator_.kept(), parts_.now, actions_);
    if (now.trigger) ask_trigger();
    return true;
}

// What leaves for a peer says what is sent to it.
template <class Parts>
void snapshot_manager<Parts>::note_leaving() {
    for (const outgoing_offer& each : actions_.offers) {
        const snapshot_id id = std::get<snapshot_offer>(each.mail.body).id;
        const kept_snapshots::entry* known = coordinator_.kept().find(id);
        const u64 total = known != nullptr ? known->manifest.meta.bytes : 0;
        progress_.begin({bulk_use::send, each.mail.peer, id, 0, total});
    }
    for (const outgoing_bulk& each : actions_.bulk) {
        const auto* piece = std::get_if<snapshot_piece>(&each.mail.body);
        if (piece == nullptr) continue;
        const snapshot_move* one = progress_.find(bulk_use::send, each.mail.peer);
        if (one == nullptr || one->id != piece->id) continue;
        const kept_snapshots::entry* known = coordinator_.kept().find(piece->id);
        if (known == nullptr || piece->digests || piece->status != errc::ok) continue;
        // The furthest place, not the sum: on a slow link many pieces leave twice.
        u64 reached = piece->offset + piece->bytes.size;
        for (u32 k = 0; k < piece->section; ++k) reached += known->manifest.sections[k].bytes;
        progress_.note(bulk_use::send, std::max(one->bytes, reached), each.mail.peer);
    }
}

template <class Parts>
instant snapshot_manager<Parts>::deadline() const noexcept {
    instant next = earliest(paced_.deadline(), coordinator_.deadline());
    next = earliest(next, earliest(sender_.deadline(), receiver_.deadline()));
    if (measures() && !closing()) next = earliest(next, measure_at_);
    next = earliest(next, followers_.deadline(parts_.options.snapshot_lease));
    if (!serving_) return next;
    return earliest(next, earliest(scrubber_.deadline(), policies_wake_at()));
}

// ---- jobs ----

template <class Parts>
void snapshot_manager<Parts>::run(work_job& job) {
    if (job.bytes != 0 && !job.cancelled()) {
        const instant at = parts_.admitted(job.use, job.bytes);
        if (at > parts_.now && !closing()) return paced_.add(job, at);
    }
    start(job);
}

template <class Parts>
void snapshot_manager<Parts>::start(work_job& job) {
    job.running = true;
    job.low_priority =
        detail::spares_log(parts_.policies.throttle) && parts_.log_busy() && !closing();
    parts_.policies.work_on.run(job);
}

template <class Parts>
void snapshot_manager<Parts>::on(order::run_job& what) {
    run(*what.job);
}

template <class Parts>
void snapshot_manager<Parts>::on(order::expedite_job& what) {
    paced_.expedite(what.job);
}

template <class Parts>
void snapshot_manager<Parts>::let_go(std::optional<image> gone, std::vector<writer> writers) {
    if (!gone && writers.empty()) return;
    drops_.push_back(make_owned<drop_job>(std::move(gone), std::move(writers), parts_.port()));
    start(*drops_.back());
}

// ---- status ----

// What the machine is filled with matters most, then what comes from outside.
template <class Parts>
snapshot_activity snapshot_manager<Parts>::activity() const noexcept {
    snapshot_activity seen;
    const snapshot_move* one = progress_.find(bulk_use::restore);
    if (one != nullptr || install_.stored()) {
        seen.phase = snapshot_phase::restoring;
    } else if (installing()) {
        seen.phase = snapshot_phase::receiving;
        one = progress_.find(bulk_use::receive);
    } else if (coordinator_.phase() != save_phase::idle) {
        seen.phase = save_slot_.waits() ? snapshot_phase::waiting : snapshot_phase::saving;
        one = progress_.find(bulk_use::save);
    }
    if (one != nullptr) {
        seen.id = one->id;
        seen.bytes = one->bytes;
        seen.bytes_total = one->bytes_total;
    }
    if (installing()) seen.source = receiver_.from();
    return seen;
}

}  // namespace detail

RAFTKIT_NAMESPACE_END
