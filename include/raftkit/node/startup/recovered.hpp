#pragma once
// Combines what the log, the snapshot store and a durable state machine contain into the state that
// the core starts with. These functions do no I/O; detail/startup/startup.hpp reads the disk.
//
//   storage.open -> recovered_log --+
//   store.recover, list ------------+--> recovered --reconcile--> replay, keep_log,
//   machine.durable_index ----------+                             reset_to_snapshot, damage
//
// If the plan is reset_to_snapshot, the core itself resets the log to the snapshot. That reset is
// the core's first write, and the core delays everything that depends on it.

#include <algorithm>
#include <optional>
#include <string>
#include <vector>

#include <raftkit/base/detail/errors/node.hpp>
#include <raftkit/base/error_text.hpp>
#include <raftkit/concepts/refinements.hpp>
#include <raftkit/core/recovered.hpp>
#include <raftkit/port/detail/file_sections.hpp>
#include <raftkit/port/events.hpp>
#include <raftkit/port/manifest.hpp>

RAFTKIT_NAMESPACE_BEGIN

/// Builds the core's initial state. `listing` holds the snapshots with a valid manifest, newest
/// first.
[[gnu::cold]] inline core::recovered gather(const recovered_log& log,
                                            const std::vector<snapshot_manifest>& listing,
                                            std::optional<log_id> durable_machine) {
    core::recovered seen{.hard = log.hard,
                         .fence = log.fence,
                         .peers = log.peers,
                         .base = log.base,
                         .last = log.last,
                         .term_runs = log.term_runs,
                         .members = log.members,
                         .snapshot = {},
                         .machine_applied = {}};
    if (!listing.empty()) seen.snapshot = listing.front().meta;
    // A durable state machine needs no restore if it has reached both the snapshot and the log's
    // base.
    if (durable_machine && seen.snapshot && durable_machine->index >= seen.base.at.index &&
        durable_machine->index >= seen.snapshot->id.at.index) {
        seen.restore_skipped = true;
    }
    // A directory snapshot at the state machine's own index may be replacing corrupt files.
    if (seen.restore_skipped && seen.snapshot->installing &&
        durable_machine->index == seen.snapshot->id.at.index) {
        const std::vector<section_meta>& sections = listing.front().sections;
        seen.restore_skipped = sections.empty() || !detail::is_file_section(sections.back());
    }
    if (durable_machine && !seen.snapshot) seen.restore_skipped = true;
    if (seen.restore_skipped) seen.machine_applied = durable_machine->index;
    return seen;
}

namespace detail {
// Returns true if the log has a different entry at the index of `applied`. Corruption can destroy
// the record that truncated the log, and the truncated entries then reappear.
inline bool log_conflicts_with(const recovered_log& log, log_id applied) {
    const term_t here = core::term_at(gather(log, {}, {}), applied.index);
    return here && here != applied.term;
}
}  // namespace detail

/// Checks `plan` against `durable`, the last entry that a durable state machine has applied.
/// Returns `plan` if the check passes, and otherwise a plan that reports corruption.
///
/// The applied entry was committed and durable, so the log must contain it. Otherwise new entries
/// up to its index would silently never be applied. After an interrupted snapshot installation, the
/// snapshot may contain the entry instead. An entry before the log's base is not checked, because
/// its term is unknown and restoring the snapshot replaces the state anyway.
inline core::start_plan judge_machine(const core::recovered& seen, const core::start_plan& plan,
                                      log_id durable) noexcept {
    if (plan.action == core::start_action::damaged || !durable.index) return plan;
    const auto damaged = [](u8 row, const char* why, index_t first, index_t last, term_t term = {},
                            term_t known = {}) {
        return core::start_plan{core::start_action::damaged, row, why, first, last, term, known};
    };
    if (durable.term > seen.hard.term) {
        return damaged(1, detail::node_errors.state_ahead_of_vote, durable.index, durable.index,
                       durable.term, seen.hard.term);
    }
    const log_id shot = seen.snapshot ? seen.snapshot->id.at : log_id{};
    const bool resets = plan.action == core::start_action::reset_to_snapshot;
    const index_t end = resets ? shot.index : seen.last.index;
    if (durable.index > end) {
        return damaged(9, detail::node_errors.log_before_applied, end.next(), durable.index);
    }
    const term_t here =
        durable.index == shot.index ? shot.term : core::term_at(seen, durable.index);
    if (here && here != durable.term) {
        return damaged(10, detail::node_errors.applied_term_differs, durable.index, durable.index,
                       durable.term, here);
    }
    return plan;
}

namespace detail {

// Describes the state machine at startup.
struct machine_at_startup {
    // The last entry that the state machine has applied. Empty if the state machine is not durable,
    // or if its state is being discarded.
    std::optional<log_id> at;
    bool cuts_log = false;
};

// Chooses how to start from `seen`, the result of gather(), by the table of start cases in
// core/README.md. Updates `seen` if a durable state machine can continue from the log without
// restoring a snapshot.
inline core::start_plan plan_start(core::recovered& seen,
                                   const machine_at_startup& machine) noexcept {
    const log_id durable = machine.at.value_or(log_id{});
    const bool log_goes_on = durable.index && durable.index >= seen.base.at.index;
    seen.machine_has_base = machine.cuts_log && log_goes_on;
    core::start_plan plan = judge_machine(seen, core::reconcile(seen), durable);
    if (plan.row == 4 && machine.cuts_log) {
        plan.first = std::max(plan.first, durable.index.next());
        plan.why = node_errors.state_before_log;
    }
    // A durable state machine records only the indexes of commands, so it seems to be behind a
    // snapshot of its own state that ends with a no-op entry. Such a snapshot need not be restored.
    // A snapshot from the leader is still restored, because a crash may have interrupted its
    // installation.
    if (plan.action == core::start_action::keep_log && log_goes_on &&
        seen.snapshot->origin == snapshot_origin::captured) {
        seen.restore_skipped = true;
        seen.machine_applied = durable.index;
    }
    return plan;
}

}  // namespace detail

/// Returns true for a log that has never been written. Only such a log is initialized from the
/// bootstrap configuration.
template <class Log>
bool never_used(const Log& seen) noexcept {
    return !seen.base.at.index && !seen.last.index && seen.base.members.members.empty() &&
           seen.members.empty();
}
inline bool is_blank(const core::recovered& seen) noexcept {
    return never_used(seen) && !seen.snapshot;
}

/// Returns true if another voter exists, from which this node could fetch lost data.
inline bool others_vote(const configuration& members, node_id self) noexcept {
    for (const member& each : members.members) {
        if (each.id != self && members.votes(each.id)) return true;
    }
    return false;
}

// The error text for corruption that a node cannot repair in its data directory. For example, a
// node that may have lost its vote must not vote again (core/README.md, rule R5).
namespace detail {
inline constexpr const char* beyond_repair = node_errors.beyond_repair;
}

namespace detail {
// Returns the reason for rejecting a start, with the indexes and terms that locate the corruption.
inline const char* describe_corruption(const core::start_plan& plan) {
    std::string text = plan.why;
    text.append(plan.first == plan.last ? " (index " : " (indexes ");
    text.append(std::to_string(plan.first.value));
    if (plan.first != plan.last) text.append(" to ").append(std::to_string(plan.last.value));
    if (plan.seen || plan.known) {
        text.append(", term ").append(std::to_string(plan.seen.value));
        text.append(" instead of ").append(std::to_string(plan.known.value));
    }
    const char* const kept = intern_text(text.append(")"));
    return *kept != '\0' ? kept : plan.why;
}
}  // namespace detail

inline damage damage_of(const core::start_plan& plan) {
    damage found;
    found.first = plan.first;
    found.last = plan.last;
    found.where = detail::describe_corruption(plan);
    switch (plan.row) {
        case 1: found.part = damaged_part::hard_state; break;
        case 4: found.part = damaged_part::no_snapshot; break;
        case 8: found.part = damaged_part::log_behind_snapshot; break;
        default: found.part = damaged_part::log; break;
    }
    return found;
}

RAFTKIT_NAMESPACE_END
