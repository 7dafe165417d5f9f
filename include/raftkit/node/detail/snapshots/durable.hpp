#pragma once
// The log of a machine with `cuts_log_at_durable_index` is cut without a save: the trigger sets
// marks (../durable_marks.hpp), and the machine's own files stand for the entries that go. Included
// by snapshots.hpp alone.

#include <raftkit/node/detail/snapshots.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace detail {

// Marks cost nothing, so they wait neither for a running save nor for the pause after a failed one.
template <class Parts>
void snapshot_manager<Parts>::ask_trigger_for_mark() {
    if (!serving_) return;
    if (parts_.policies.trigger.due(facts(), parts_.now)) set_mark();
    if (save_anew_) return coordinator_.due("damage", parts_.now, actions_);
    // A machine that syncs only when more commands come would never free a full log.
    const bool lags = marks_.synced() < last_command_;
    if (lags && log_is_full() && save_gives_room(coordinator_.kept().newest()))
        coordinator_.due("log full", parts_.now, actions_);
}

template <class Parts>
void snapshot_manager<Parts>::set_mark() {
    const index_t applied = parts_.core->status().applied;
    if (!marks_.mark({applied, parts_.core->term_at(applied)}, parts_.now)) return;
    cost_.captured();
    cost_.saved();
    actions_.next.compact.ask();
}

// `bounds` holds the log for transfers as it does after a snapshot. Kept snapshots hold none: no
// newer ones may ever come.
template <class Parts>
void snapshot_manager<Parts>::cut_at_machine(index_t wanted, log_bounds bounds) {
    if (sender_.prepares()) return;  // its snapshot would be too old before it leaves
    bounds.newest = marks_.synced();
    bounds.fallback = false;
    if (!compaction::keeps_for_ever(parts_.policies.compaction) && log_is_full())
        wanted = bounds.newest.next();
    parts_.core->compact_behind_machine(clamp_keep_from(wanted, bounds));
}

template <class Parts>
bool snapshot_manager<Parts>::state_is_only_in_machine() const noexcept {
    if (!cuts_log(parts_.machine)) return false;
    const kept_snapshots::entry* newest = coordinator_.kept().newest();
    const index_t saved = newest != nullptr ? newest->manifest.meta.id.at.index : index_t{};
    return saved.next() < parts_.core->status().first;
}

}  // namespace detail

RAFTKIT_NAMESPACE_END
