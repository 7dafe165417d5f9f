#pragma once
// Reads a node's data directories at startup, and decides what the core starts with.
//
//   read_disk()  validate the options ─▶ open the log ─▶ recover and list the snapshots
//   plan()       repair the log (repair.hpp) ─▶ choose a start plan (plan.hpp)
//
// Invariant: if the node cannot safely start, the result is an error and the directories stay
// unchanged. bootstrap.hpp adds the steps of a first start.

#include <optional>
#include <utility>
#include <vector>

#include <raftkit/base/detail/errors/checkpoint.hpp>
#include <raftkit/core/detail/annotations.hpp>
#include <raftkit/node/detail/machines/storage_hooks.hpp>
#include <raftkit/node/detail/startup/corruption_handler.hpp>
#include <raftkit/node/detail/startup/plan.hpp>
#include <raftkit/node/parts.hpp>
#include <raftkit/policy/detail/parts.hpp>
#include <raftkit/policy/snapshot_quota.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace detail {

struct disk_contents {
    identity who;
    recovered_log log;
    store_report report;
    std::vector<snapshot_manifest> listing;

    bool has_state() const noexcept { return !never_used(log) || !listing.empty(); }
};

inline std::optional<snapshot_meta> snapshot_to_restore(const core::recovered& state) {
    return state.restore_skipped ? std::nullopt : state.snapshot;
}

// Returns the traits of the configuration at the position of a durable state machine.
inline u32 traits_of_stored_state(const core::recovered& state) noexcept {
    // After an interrupted installation, the log may conflict with the snapshot.
    if (state.snapshot && state.snapshot->id.at.index == state.machine_applied)
        return state.snapshot->members.traits;
    u32 traits = state.base.members.traits;
    for (const configuration& each : state.members) {
        if (each.index <= state.machine_applied) traits = each.traits;
    }
    return traits;
}

// Returns true if the data directory holds no vote and no entry, but at most an imported snapshot.
inline bool is_new_directory(const core::recovered& state) noexcept {
    const bool imported = state.snapshot && state.snapshot->origin == snapshot_origin::imported;
    const log_id first = imported ? state.snapshot->id.at : log_id{};
    // A restored group also has the entry that makes this node its only voter.
    if (imported && state.last.index == first.index.next() && !state.members.empty() &&
        state.base.at == first && state.members.back().members.size() == 1)
        return true;
    return state.last == first && state.hard.term == first.term && !state.fence;
}

template <class Parts>
class startup {
public:
    startup(Parts& parts, corruption_handler<typename Parts::policies_type>& corruption) noexcept
        : parts_(parts), corruption_(corruption) {}

    /// Opens the log and the snapshot store. Must be called only once.
    result<disk_contents> read_disk();
    /// Returns the state that the core starts with. On success, no corruption remains.
    [[gnu::cold]] result<core::recovered> plan(disk_contents& found);

private:
    [[gnu::cold]] result<u64> cluster_id();
    [[gnu::cold]] error check_wiped(const chosen_start& start, log_id machine_applied);
    [[gnu::cold]] void locate(damage& corruption, const store_report& report);

    // The following three functions are defined in repair.hpp.
    [[gnu::cold]] error skip_covered_corruption(disk_contents& found);
    [[gnu::cold]] error repair_log(disk_contents& found,
                                   const std::optional<log_id>& machine_applied);
    result<bool> start_without_state(chosen_start& start, std::vector<snapshot_manifest>& listing);

    Parts& parts_;
    corruption_handler<typename Parts::policies_type>& corruption_;
};

template <class Parts>
result<disk_contents> startup<Parts>::read_disk() {
    if (result<void> valid = parts_.check_options(parts_.options); !valid) return valid.why();
    auto& policies = parts_.policies;
    if (result<void> valid = validate_all(policies.trigger, policies.compaction, policies.retention,
                                          policies.throttle, quota_of(policies));
        !valid) {
        return valid.why();
    }
    disk_contents found{parts_.options.who, {}, {}, {}};
    if (found.who.cluster == 0) {
        result<u64> computed = cluster_id();
        if (!computed) return computed.why();
        found.who.cluster = *computed;
    }
    result<recovered_log> log = parts_.storage.open(found.who, parts_.port());
    if (!log) return log.why();
    parts_.storage_open = true;
    storage_adapter::limit_batches(parts_.storage, parts_.options.persist_batches_max);
    parts_.self = log->self;
    const bool may_be_covered = need::storage_open_after<typename Parts::storage_type> &&
                                log->found && log->found->part == damaged_part::log;
    if (log->found && !may_be_covered && !corruption_.wants_repair(*log->found))
        return corruption_.reject(*log->found, nullptr);
    if (log->found && log->found->part == damaged_part::hard_state)
        return corruption_.reject(*log->found, beyond_repair);
    found.log = std::move(*log);
    // A store may name its files after the cluster id, so it always gets the same one.
    identity owner = parts_.self;
    owner.cluster = cluster_in(found.log.peers, first_cluster_key, owner.cluster);
    result<store_report> report = parts_.snapshots.recover(owner);
    if (!report) return report.why();
    report_damage(parts_, report->found);
    for (const damage& each : report->found)
        parts_.has_unverified_files |=
            each.where != nullptr &&
            std::string_view(each.where) == checkpoint_errors.unverified_files.where;
    found.report = std::move(*report);
    result<std::vector<snapshot_manifest>> listing = parts_.snapshots.list();
    if (!listing) return listing.why();
    found.listing = std::move(*listing);
    if (!may_be_covered) return found;
    if (const error why = skip_covered_corruption(found)) return why;
    if (found.log.found && !corruption_.wants_repair(*found.log.found))
        return corruption_.reject(*found.log.found, nullptr);
    return found;
}

// The cluster id is derived from the options only for an empty directory. Later starts use the
// stored id, provided that it was derived from the same cluster name.
template <class Parts>
result<u64> startup<Parts>::cluster_id() {
    const u64 derived = cluster_id_of(parts_.options.cluster_name, *parts_.options.bootstrap,
                                      parts_.imported_state);
    const result<identity> stored = storage_adapter::stored_identity(parts_.storage);
    if (!stored) return stored.why().code == errc::not_found ? result<u64>(derived) : stored.why();
    // If the cluster name has changed, return the newly derived id. The storage then rejects the
    // data directory because it belongs to another cluster.
    return same_cluster_name(stored->cluster, derived) ? stored->cluster : derived;
}

template <class Parts>
result<core::recovered> startup<Parts>::plan(disk_contents& found) {
    recovered_log& log = found.log;
    std::vector<snapshot_manifest>& listing = found.listing;
    std::optional<log_id> machine_applied;
    if (detail::capabilities_of(parts_.machine).is_durable)
        machine_applied = durable_index_of(parts_.machine);
    parts_.started_empty = !machine_applied || !machine_applied->index;
    if (log.found) {
        if (const error why = repair_log(found, machine_applied)) return why;
    }
    // After a repair, a durable state machine may contain entries that the log has lost. A local
    // snapshot or the leader's snapshot must then replace its state.
    const bool machine_is_ahead =
        keeping_store<typename Parts::store_type> && machine_applied && log.fence &&
        (machine_applied->index > log.last.index || log_conflicts_with(log, *machine_applied));
    if (machine_is_ahead) machine_applied.reset();
    result<chosen_start> start = choose_start(
        log, listing, {machine_applied, detail::capabilities_of(parts_.machine).cuts_log},
        parts_.snapshots, parts_.options.snapshot_chunk_bytes);
    if (!start) return start.why();
    core::recovered& state = start->seen;
    report_damage(parts_, start->gone);
    if (start->refused) {
        if (const error why = machine_applied ? check_wiped(*start, *machine_applied) : error{})
            return why;
        if (start->corrupt.empty()) locate(*start->refused, found.report);
        const result<bool> must_plan_again = start_without_state(*start, listing);
        if (!must_plan_again) return must_plan_again.why();
        if (*must_plan_again) return plan(found);
    }
    if (machine_is_ahead && !state.snapshot) state.needs_install = true;
    report_damage(parts_, start->corrupt);
    const std::optional<snapshot_meta> to_restore = snapshot_to_restore(state);
    const readable_check check_readable = detail::capabilities_of(parts_.machine).check_snapshot;
    for (const snapshot_manifest& each : listing) {
        if (!to_restore || each.meta.id != to_restore->id) continue;
        // Corruption is left to the restore, which can fall back to an older snapshot.
        if (const error why = check_readable(each); why.code == errc::incompatible) return why;
    }
    if (state.restore_skipped && state.machine_applied) {
        const storage_hooks hooks = detail::storage_hooks_of(parts_.machine);
        const auto schema = hooks.stored_schema ? hooks.stored_schema(hooks.machine) : std::nullopt;
        if (schema && !detail::capabilities_of(parts_.machine).reads_schema(*schema))
            return error{errc::incompatible, 0, service_errors.stored_schema, *schema};
        if (const error why = reload_records(parts_.machine, traits_of_stored_state(state)))
            return why;
    }
    return std::move(state);
}

// Explains a rejected start if only one of the data directory and a durable state machine's files
// was wiped. No disk has failed in that case, so the observer receives no report of corruption.
template <class Parts>
error startup<Parts>::check_wiped(const chosen_start& start, log_id machine_applied) {
    if (!start.corrupt.empty()) return {};
    if (machine_applied.index && is_new_directory(start.seen))
        return {errc::corrupt, 0, service_errors.directory_wiped, machine_applied.index.value};
    const bool lacks_state = !machine_applied.index &&
                             start.refused->part == damaged_part::no_snapshot &&
                             detail::capabilities_of(parts_.machine).cuts_log;
    if (lacks_state && !corruption_.wants_repair(*start.refused))
        return {errc::corrupt, 0, service_errors.state_wiped};
    return {};
}

// Stores in `corruption` the file that an operator should look at. If the log needs a snapshot and
// the store has found a corrupt one, that is the snapshot's file. Otherwise it is the affected log
// file.
template <class Parts>
void startup<Parts>::locate(damage& corruption, const store_report& report) {
    if (corruption.part == damaged_part::no_snapshot && !report.found.empty()) {
        corruption.file = report.found.front().file;
        corruption.offset = report.found.front().offset;
        return;
    }
    // If the log is compacted up to the state machine's durable index, a missing state means that
    // the state machine's own files are at fault. No log file is named in that case.
    if (corruption.part == damaged_part::no_snapshot &&
        detail::capabilities_of(parts_.machine).cuts_log)
        return;
    if constexpr (need::storage_locate<typename Parts::storage_type>)
        parts_.storage.locate(corruption);
}

}  // namespace detail

RAFTKIT_NAMESPACE_END

#include <raftkit/node/detail/startup/repair.hpp>
