#pragma once
// What did this start find, and what follows from it?
//
//   look()   options are sound -> log opened -> snapshots recovered, listed
//   plan()   damage of the log repaired (startup/repair.hpp) -> the start plan (startup/plan.hpp)
//            -> what the core starts with (startup/recovered.hpp)
//
// Whatever nobody may go on with is an error, and the directories stay as they are. The driver
// carries the plan out (driver/open_close.hpp), and knows what a new node begins with
// (driver/bootstrap.hpp).

#include <optional>
#include <utility>
#include <vector>

#include <raftkit/node/detail/startup/corruption_handler.hpp>
#include <raftkit/node/detail/startup/plan.hpp>
#include <raftkit/node/parts.hpp>
#include <raftkit/policy/detail/parts.hpp>
#include <raftkit/policy/snapshot_quota.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace detail {

struct on_disk {
    identity who;
    recovered_log log;
    store_report report;
    std::vector<snapshot_manifest> listing;

    bool has_state() const noexcept { return !never_used(log) || !listing.empty(); }
};

inline std::optional<snapshot_meta> restored_first(const core::recovered& seen) {
    return seen.restore_skipped ? std::nullopt : seen.snapshot;
}

template <class Parts>
class startup {
public:
    startup(Parts& parts, damage_verdicts<Parts>& damage) noexcept
        : parts_(parts), damage_(damage) {}

    // Once. `begins_from`: the digest of the state that a new cluster is given; else 0.
    result<on_disk> look(const digest128& begins_from);
    // What the core starts with. Without an error nothing is damaged any more.
    [[gnu::cold]] result<core::recovered> plan(on_disk& found);

private:
    [[gnu::cold]] result<u64> computed_cluster(const digest128& begins_from);
    [[gnu::cold]] void locate(damage& seen, const store_report& report);

    // startup/repair.hpp
    [[gnu::cold]] error repair_log(on_disk& found, const std::optional<log_id>& durable);
    result<bool> go_without_state(chosen_start& start, std::vector<snapshot_manifest>& listing);

    Parts& parts_;
    damage_verdicts<Parts>& damage_;
};

template <class Parts>
result<on_disk> startup<Parts>::look(const digest128& begins_from) {
    if (result<void> valid = parts_.check(parts_.options); !valid) return valid.why();
    auto& rules = parts_.policies;
    if (result<void> valid = validate_all(rules.trigger, rules.compaction, rules.retention,
                                          rules.throttle, quota_of(rules));
        !valid) {
        return valid.why();
    }
    on_disk found{parts_.options.who, {}, {}, {}};
    if (found.who.cluster == 0) {
        result<u64> computed = computed_cluster(begins_from);
        if (!computed) return computed.why();
        found.who.cluster = *computed;
    }
    result<recovered_log> log = parts_.storage.open(found.who, parts_.port());
    if (!log) return log.why();
    parts_.storage_open = true;
    parts_.limit_batches();
    parts_.self = log->self;
    if (log->found && !damage_.wants_repair(*log->found))
        return damage_.refuse(*log->found, nullptr);
    if (log->found && log->found->part == damaged_part::hard_state)
        return damage_.refuse(*log->found, beyond_repair);
    found.log = std::move(*log);
    result<store_report> report = parts_.snapshots.recover(parts_.self);
    if (!report) return report.why();
    report_damage(parts_, report->found);
    found.report = std::move(*report);
    result<std::vector<snapshot_manifest>> listing = parts_.snapshots.list();
    if (!listing) return listing.why();
    found.listing = std::move(*listing);
    return found;
}

// Computed once, on an empty directory; afterwards the stored one counts, if it was made from the
// same name.
template <class Parts>
result<u64> startup<Parts>::computed_cluster(const digest128& begins_from) {
    const u64 made =
        cluster_id_of(parts_.options.cluster_name, *parts_.options.bootstrap, begins_from);
    if constexpr (requires { parts_.storage.stored_identity(); }) {
        const result<identity> stored = parts_.storage.stored_identity();
        if (!stored) return stored.why().code == errc::not_found ? result<u64>(made) : stored.why();
        if (same_cluster_name(stored->cluster, made)) return stored->cluster;
    }
    return made;  // storage refuses a directory of another cluster
}

template <class Parts>
result<core::recovered> startup<Parts>::plan(on_disk& found) {
    recovered_log& log = found.log;
    std::vector<snapshot_manifest>& listing = found.listing;
    std::optional<log_id> durable;
    if (is_durable(parts_.machine)) durable = durable_index_of(parts_.machine);
    if (log.found) {
        if (const error why = repair_log(found, durable)) return why;
    }
    // Behind a fence the machine may hold what the log lost: a snapshot takes its place, one of
    // ours or the leader's.
    const bool ahead = keeping_store<typename Parts::store_type> && durable && log.fence &&
                       (durable->index > log.last.index || superseded(log, *durable));
    if (ahead) durable.reset();
    result<chosen_start> start =
        choose_start(log, listing, {durable, cuts_log(parts_.machine)}, parts_.snapshots,
                     parts_.options.snapshot_chunk_bytes);
    if (!start) return start.why();
    core::recovered& seen = start->seen;
    report_damage(parts_, start->gone);
    if (start->refused) {
        if (start->corrupt.empty()) locate(*start->refused, found.report);
        const result<bool> another = go_without_state(*start, listing);
        if (!another) return another.why();
        if (*another) return plan(found);
    }
    if (ahead && !seen.snapshot) seen.needs_install = true;
    report_damage(parts_, start->corrupt);
    const std::optional<snapshot_meta> first = restored_first(seen);
    const readable_check check_readable = readable_check_of(parts_.machine);
    for (const snapshot_manifest& each : listing) {
        if (!first || each.meta.id != first->id) continue;
        if (const error why = check_readable(each)) return why;
    }
    return std::move(seen);
}

// An operator looks for a file: the snapshot that was set aside if the log needs one, else what the
// log can name.
template <class Parts>
void startup<Parts>::locate(damage& seen, const store_report& report) {
    if (seen.part == damaged_part::no_snapshot && !report.found.empty()) {
        seen.file = report.found.front().file;
        seen.offset = report.found.front().offset;
        return;
    }
    // Then the files of the machine are to blame, and not those of the log.
    if (seen.part == damaged_part::no_snapshot && cuts_log(parts_.machine)) return;
    if constexpr (requires { parts_.storage.locate(seen); }) parts_.storage.locate(seen);
}

}  // namespace detail

RAFTKIT_NAMESPACE_END

#include <raftkit/node/detail/startup/repair.hpp>
