#pragma once
// What log, snapshots and machine hold, as the core starts with it. Nothing here makes a call: see
// ../startup.hpp.
//
//   storage.open -> recovered_log --+
//   store.recover, list ------------+--> recovered --reconcile--> replay, keep_log,
//   machine.durable_index ----------+                             reset_to_snapshot, damage
//
// reset_to_snapshot needs nothing here: the core issues the reset as its first batch, and holds
// back what must wait for it.

#include <algorithm>
#include <optional>
#include <string>
#include <vector>

#include <raftkit/base/error_text.hpp>
#include <raftkit/concepts/refinements.hpp>
#include <raftkit/core/recovered.hpp>
#include <raftkit/port/events.hpp>
#include <raftkit/port/manifest.hpp>

RAFTKIT_NAMESPACE_BEGIN

// `listing` is newest first and holds only snapshots whose manifest verifies.
[[gnu::cold]] inline core::recovered gather(const recovered_log& log,
                                            const std::vector<snapshot_manifest>& listing,
                                            std::optional<log_id> durable_machine) {
    core::recovered seen;
    seen.hard = log.hard;
    seen.fence = log.fence;
    seen.peers = log.peers;
    seen.base = log.base;
    seen.last = log.last;
    seen.term_runs = log.term_runs;
    seen.members = log.members;
    if (!listing.empty()) seen.snapshot = listing.front().meta;
    // A machine that is durable by itself skips the restore unless it ends before the log's first
    // entry.
    if (durable_machine && seen.snapshot && durable_machine->index >= seen.base.at.index &&
        durable_machine->index >= seen.snapshot->id.at.index) {
        seen.restore_skipped = true;
    }
    if (durable_machine && !seen.snapshot) seen.restore_skipped = true;
    if (seen.restore_skipped) seen.machine_applied = durable_machine->index;
    return seen;
}

namespace detail {
// Damage may take the frame that superseded a part of the log, and then that part stands there
// again. Was another entry applied in its place?
inline bool superseded(const recovered_log& log, log_id applied) {
    const term_t here = core::term_at(gather(log, {}, {}), applied.index);
    return here && here != applied.term;
}
}  // namespace detail

// A machine that is durable by itself is a third witness of the log: what it
// applied was committed and durable in the log, so the log must reach as far and agree there. Only
// an install whose log is not reset yet is ahead of its log by rights, and no further than its
// snapshot. Before the log's base nothing can be compared, and the snapshot replaces it anyway.
// Else new entries at or below its index would silently never be applied.
inline core::start_plan judge_machine(const core::recovered& seen, const core::start_plan& plan,
                                      log_id durable) noexcept {
    if (plan.action == core::start_action::damaged || !durable.index) return plan;
    const auto damaged = [](u8 row, const char* why, index_t first, index_t last, term_t term = {},
                            term_t known = {}) {
        return core::start_plan{core::start_action::damaged, row, why, first, last, term, known};
    };
    if (durable.term > seen.hard.term) {
        return damaged(1,
                       "the machine is of a newer term than the node remembers: its vote is lost",
                       durable.index, durable.index, durable.term, seen.hard.term);
    }
    const log_id shot = seen.snapshot ? seen.snapshot->id.at : log_id{};
    const bool resets = plan.action == core::start_action::reset_to_snapshot;
    const index_t end = resets ? shot.index : seen.last.index;
    if (durable.index > end) {
        return damaged(
            9, "the log ends before what the machine applied: acknowledged entries are lost",
            end.next(), durable.index);
    }
    const term_t here =
        durable.index == shot.index ? shot.term : core::term_at(seen, durable.index);
    if (here && here != durable.term) {
        return damaged(10, "the machine applied an entry of another term than the log's",
                       durable.index, durable.index, durable.term, here);
    }
    return plan;
}

namespace detail {

// What a start knows of the machine.
struct found_machine {
    std::optional<log_id> at;  // none: it is not durable, or its state does not count
    bool cuts_log = false;
};

// The whole table of core/README.md. `seen` comes from gather(), and learns where a durable machine
// goes on from the log without a snapshot.
inline core::start_plan plan_start(core::recovered& seen, const found_machine& machine) noexcept {
    const log_id durable = machine.at.value_or(log_id{});
    const bool log_goes_on = durable.index && durable.index >= seen.base.at.index;
    seen.machine_has_base = machine.cuts_log && log_goes_on;
    core::start_plan plan = judge_machine(seen, core::reconcile(seen), durable);
    if (plan.row == 4 && machine.cuts_log) {
        plan.first = std::max(plan.first, durable.index.next());
        plan.why =
            "the log was cut at durable_index(), and the state machine now lacks entries before "
            "it: put its newest files back, or start with corruption::repair to get the state "
            "from the leader";
    }
    // A machine knows only its commands, so it ends before every snapshot that ends with a barrier.
    // A snapshot from elsewhere is restored all the same: a crash may have interrupted that.
    if (plan.action == core::start_action::keep_log && log_goes_on &&
        seen.snapshot->origin == snapshot_origin::captured) {
        seen.restore_skipped = true;
        seen.machine_applied = durable.index;
    }
    return plan;
}

}  // namespace detail

// A log that has never been used: only then the bootstrap list counts.
template <class Log>
bool never_used(const Log& seen) noexcept {
    return !seen.base.at.index && !seen.last.index && seen.base.members.members.empty() &&
           seen.members.empty();
}
inline bool is_blank(const core::recovered& seen) noexcept {
    return never_used(seen) && !seen.snapshot;
}

// Whoever is alone has nobody to fetch from what it lost.
inline bool others_vote(const configuration& members, node_id self) noexcept {
    for (const member& each : members.members) {
        if (each.id != self && members.votes(each.id)) return true;
    }
    return false;
}

// Rule R5 of core/README.md: what may have voted and does not know it must not vote again.
namespace detail {
inline constexpr const char* beyond_repair =
    "beyond repair: remove this member, add it as a learner on an empty directory, promote it";
}

namespace detail {
// With the numbers by which a person finds the place.
inline const char* text_of_plan(const core::start_plan& plan) {
    std::string text = plan.why;
    text.append(plan.first == plan.last ? " (index " : " (indexes ");
    text.append(std::to_string(plan.first.value));
    if (plan.first != plan.last) text.append(" to ").append(std::to_string(plan.last.value));
    if (plan.seen || plan.known) {
        text.append(", term ").append(std::to_string(plan.seen.value));
        text.append(" instead of ").append(std::to_string(plan.known.value));
    }
    const char* const kept = kept_text(text.append(")"));
    return *kept != '\0' ? kept : plan.why;
}
}  // namespace detail

inline damage damage_of(const core::start_plan& plan) {
    damage found;
    found.first = plan.first;
    found.last = plan.last;
    found.where = detail::text_of_plan(plan);
    switch (plan.row) {
        case 1: found.part = damaged_part::hard_state; break;
        case 4: found.part = damaged_part::no_snapshot; break;
        case 8: found.part = damaged_part::log_behind_snapshot; break;
        default: found.part = damaged_part::log; break;
    }
    return found;
}

RAFTKIT_NAMESPACE_END
