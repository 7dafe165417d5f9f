#pragma once
// What is kept: where the log begins, which snapshots stay, and what becomes of damaged ones.
// Included by snapshots.hpp alone.

#include <raftkit/node/detail/snapshots.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace detail {

// ---- the log ----

template <class Parts>
void snapshot_manager<Parts>::ask_compaction(snapshot_actions::compaction by) {
    if (!compacts()) return;
    const log_shape now = shape();
    log_bounds bounds;
    coordinator_.describe(bounds);
    bounds.first = now.first;
    bounds.last = now.last;
    bounds.applied = now.applied;
    bounds.bytes_per_entry = now.bytes_per_entry;
    const auto holds = [&](index_t after) { hold_behind(bounds, after); };
    pins_.each_leased(holds);
    followers_.each_followed(holds);
    // A kept install that the machine has not come to is nothing to begin a log with: status()
    // would show a gap. It is asked again until the machine has.
    const kept_snapshots& kept = coordinator_.kept();
    const kept_snapshots::entry* reached = kept.reached(now.applied);
    ask_compaction_ = !kept.empty() && reached != kept.entries().data();
    bounds.newest = reached != nullptr ? reached->manifest.meta.id.at.index : index_t{};
    const index_t by_policy = parts_.policies.compaction.keep_from(now);
    index_t wanted = by.policy ? by_policy : index_t{};
    if (by.trailing != snapshot_ticket::by_policy) {
        const compaction::trailing trailing{by.trailing, compaction::trailing::unlimited};
        wanted = std::max(wanted, trailing.keep_from(now));
    }
    // A durable machine starts from its last command, also if barriers follow it in the snapshot.
    if (last_command_) wanted = std::min(wanted, last_command_.next());
    if (corrupt_upto_ && corrupt_upto_ <= bounds.newest) {
        // Neither a peer nor an older snapshot gets past them.
        wanted = std::max(wanted, corrupt_upto_.next());
        bounds.fallback &= bounds.oldest_kept >= corrupt_upto_;
        if (now.first > corrupt_upto_) corrupt_upto_ = {};
    }
    index_t keep = clamp_keep_from(wanted, bounds);
    if (!compaction::keeps_for_ever(parts_.policies.compaction) && log_is_full()) {
        // First goes what peers may still ask for, then what an older snapshot would need.
        keep = clamp_keep_from(bounds.newest.next(), bounds);
        bounds.fallback &= keep > now.first;
        keep = clamp_keep_from(bounds.newest.next(), bounds);
    }
    if (parts_.archived && !corrupt_upto_) keep = keep_for_archive(keep, *parts_.archived, bounds);
    if (keep > now.first) parts_.core->compact_to(keep);
    if (cuts_at_machine()) cut_at_machine(wanted, bounds);
}

template <class Parts>
log_shape snapshot_manager<Parts>::shape() const noexcept {
    const core::status& now = parts_.core->status();
    log_shape seen;
    coordinator_.describe(seen);
    if (cuts_at_machine()) marks_.describe(seen);
    seen.first = now.first;
    seen.last = now.last;
    seen.applied = now.applied;
    seen.slowest_match = slowest_match();
    seen.bytes = parts_.log_bytes;
    if (parts_.appended_entries != 0) {
        seen.bytes_per_entry = static_cast<u32>(parts_.appended_bytes / parts_.appended_entries);
    }
    seen.now = parts_.now;
    return seen;
}

template <class Parts>
void snapshot_manager<Parts>::leave_behind(index_t corrupt) {
    corrupt_upto_ = std::max(corrupt_upto_, corrupt);
    const kept_snapshots::entry* newest = coordinator_.kept().newest();
    save_anew_ |= newest == nullptr || newest->manifest.meta.id.at.index < corrupt_upto_;
    ask_trigger_ = ask_compaction_ = true;
}

// Policies have no timer: they name an instant, and are asked again when it has come.
template <class Parts>
void snapshot_manager<Parts>::wake_policies() {
    auto& rules = parts_.policies;
    if constexpr (timed_trigger<bare<decltype((rules.trigger))>>) {
        if (rules.trigger.wake_at(facts()) <= parts_.now) ask_trigger_ = true;
    }
    if constexpr (timed_compaction<bare<decltype((rules.compaction))>>) {
        if (compacts() && rules.compaction.wake_at(shape()) <= parts_.now) ask_compaction_ = true;
    }
}

template <class Parts>
instant snapshot_manager<Parts>::policies_wake_at() const noexcept {
    auto& rules = parts_.policies;  // a const policy that remembers is none, and would wake nobody
    instant next = never;
    if constexpr (timed_trigger<bare<decltype((rules.trigger))>>) {
        if (coordinator_.asks_trigger(parts_.now) || cuts_at_machine())
            next = rules.trigger.wake_at(facts());
    }
    if constexpr (timed_compaction<bare<decltype((rules.compaction))>>) {
        if (compacts()) next = earliest(next, rules.compaction.wake_at(shape()));
    }
    return next;
}

// ---- snapshots ----

// A kept install that the machine has not come to replaces nothing yet: without the one before it,
// status() would show no snapshot.
template <class Parts>
void snapshot_manager<Parts>::ask_retention(bool held_alone) {
    const auto* reached = coordinator_.kept().reached(parts_.core->status().applied);
    const snapshot_id stays = reached != nullptr ? reached->manifest.meta.id : snapshot_id{};
    coordinator_.retain(
        parts_.policies.retention, parts_.now,
        [&](snapshot_id id) { return id == stays || pins_.pinned(id); }, actions_, held_alone);
}

template <class Parts>
void snapshot_manager<Parts>::on(order::remove_snapshot& what) {
    coordinator_.leaves(what.id);
    calls_.add({store_request::kind::remove, what.id, {}});
    if (work_job* next = calls_.start()) run(*next);
}

template <class Parts>
void snapshot_manager<Parts>::on(order::settle_snapshot& what) {
    calls_.add({store_request::kind::settle, what.id, {}});
    if (work_job* next = calls_.start()) run(*next);
}

template <class Parts>
void snapshot_manager<Parts>::on(order::quarantine_snapshot& what) {
    calls_.add({store_request::kind::quarantine, what.id, {}, nullptr, std::move(what.found)});
    if (work_job* next = calls_.start()) run(*next);
}

template <class Parts>
void snapshot_manager<Parts>::on(order::forget_staged&) {
    calls_.add({store_request::kind::forget, {}, {}});
    if (work_job* next = calls_.start()) run(*next);
}

template <class Parts>
void snapshot_manager<Parts>::store_called() {
    store_outcome& seen = calls_.finished();
    if (seen.asked.found) note_damage(seen);
    if (seen.asked.what == store_request::kind::measure) {
        if (!seen.status) parts_.notify(disk_measured{seen.free_bytes});
    } else if (seen.asked.what == store_request::kind::open) {
        parts_.end(*seen.asked.ticket, seen.status);
    } else if (seen.asked.what == store_request::kind::remove) {
        parts_.notify(snapshot_removed{seen.asked.id, seen.status});
        coordinator_.removed(seen.asked.id, seen.status, actions_);
    } else if (seen.listing) {
        coordinator_.relisted(*seen.listing, parts_.now, actions_);
        actions_.next.trigger |= save_anew_;
    }
    if (work_job* next = calls_.start()) run(*next);
}

// Whoever found it, damage costs a copy and no state: that is in the machine. What an install had
// not finished with is offered again.
template <class Parts>
void snapshot_manager<Parts>::note_damage(const store_outcome& seen) {
    if (seen.status.code == errc::not_found) return;  // set aside before: two readers found it
    parts_.notify(damage_found{*seen.asked.found, damage_verdict::repair});
    const kept_snapshots::entry* gone = coordinator_.kept().find(seen.asked.id);
    save_anew_ |= gone == nullptr || !gone->manifest.meta.installing;
}

// A failing disk is reported, and looked at again in the next cycle.
template <class Parts>
void snapshot_manager<Parts>::scrubbed() {
    scrubber_.stepped(actions_);
    const error why = scrubber_.ended_by();
    if (why && why.code != errc::corrupt && why.code != errc::not_found &&
        why.code != errc::cancelled)
        parts_.notify(snapshot_failed{bulk_use::scrub, scrubber_.looked_at().at, why});
}

// The disk is asked on the work executor, where a slow one holds up nobody.
template <class Parts>
void snapshot_manager<Parts>::measure() {
    if (!measures() || parts_.now < measure_at_ || closing()) return;
    measure_at_ = parts_.now + measure_every;
    calls_.add({store_request::kind::measure, {}, {}});
    if (work_job* next = calls_.start()) run(*next);
}

}  // namespace detail

RAFTKIT_NAMESPACE_END
