#pragma once
// Repairs corruption that is found at startup, if the corruption policy allows it.
//
//   Corruption                                       Result
//   Log entries that a snapshot covers               The log is compacted, with any policy.
//   Log entries, while term and vote are intact      The log is truncated and fenced.
//   No snapshot connects to an intact log            The node waits for the leader's snapshot.
//   Anything else, or no other voter has the data    The node fails, and needs a new directory.
//
// A fenced node may have lost entries that it had acknowledged, so its part in elections is
// restricted (core/README.md, rules R1 and R2). The core fetches the missing data from the leader,
// and then lifts the fence.

#include <raftkit/base/detail/errors/storage.hpp>
#include <raftkit/node/detail/startup/startup.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace detail {

// Starts the log in `found` after the newest snapshot, if that snapshot is intact and covers every
// lost entry. No data is lost in that case, so the corruption policy is not consulted.
template <class Parts>
error startup<Parts>::skip_covered_corruption([[maybe_unused]] disk_contents& found) {
    if constexpr (need::storage_open_after<typename Parts::storage_type>) {
        // The log may conflict with a received snapshot that is still marked `installing`.
        if (found.listing.empty() || found.listing.front().meta.installing) return {};
        const snapshot_meta& newest = found.listing.front().meta;
        const auto corrupt =
            corruption_in(parts_.snapshots, newest.id, parts_.options.snapshot_chunk_bytes);
        if (!corrupt || *corrupt) return corrupt.why();
        result<recovered_log> rest =
            parts_.storage.open_after(found.who, parts_.port(), {newest.id.at, newest.members});
        if (rest && rest->found) found.log.found->where = rest->found->where;
        if (!rest || rest->found) return rest.why();
        corruption_.report_repair(*found.log.found);
        found.log = std::move(*rest);
        storage_adapter::limit_batches(parts_.storage, parts_.options.persist_batches_max);
    }
    return {};
}

// Repairs the corrupt log in `found`. `machine_applied` is the last entry that a durable state
// machine has applied. On success, the log is intact and has a durable fence, which records that it
// may have lost acknowledged entries. The newest snapshot in `found.listing`, if any, is then
// readable.
template <class Parts>
error startup<Parts>::repair_log(disk_contents& found,
                                 const std::optional<log_id>& machine_applied) {
    const identity& who = found.who;
    recovered_log& log = found.log;
    std::vector<snapshot_manifest>& listing = found.listing;
    const damage corruption = *log.found;
    if constexpr (need::storage_repair<typename Parts::storage_type>) {
        std::vector<damage> corrupt;
        while (corrupt.size() < listing.size()) {
            auto checked = corruption_in(parts_.snapshots, listing[corrupt.size()].meta.id,
                                         parts_.options.snapshot_chunk_bytes);
            if (!checked) return checked.why();
            if (!*checked) break;
            corrupt.push_back(std::move(**checked));
        }
        log_base intact_base;
        bool has_snapshot = corrupt.size() < listing.size();
        // Some state machines let the log be compacted up to their own durable index. A snapshot
        // that ends before the log's start may then be arbitrarily old, and so may its
        // configuration, so the repair must not use that snapshot.
        if (has_snapshot && detail::capabilities_of(parts_.machine).cuts_log)
            has_snapshot = listing[corrupt.size()].meta.id.at.index >= log.base.at.index;
        if (has_snapshot) {
            const snapshot_meta& newest = listing[corrupt.size()].meta;
            intact_base = {newest.id.at, newest.members};
        }
        const configuration& members = !log.members.empty() ? log.members.back()
                                       : has_snapshot       ? intact_base.members
                                                            : log.base.members;
        const bool lacks_space =
            is_caused_by({errc::corrupt, 0, corruption.where}, storage_errors.skip_lacks_space);
        if (!others_vote(members, parts_.self.self))
            return corruption_.reject(corruption,
                                      lacks_space ? nullptr : node_errors.no_copy_to_repair.where);
        // Move the corrupt snapshots out of the store before repairing the log. If the log restarts
        // at an older, intact snapshot, it ends before the corrupt snapshots, and the next start
        // would wrongly conclude from them that log entries were lost.
        report_damage(parts_, corrupt);
        const result<bool> older_exposed =
            set_aside_first(parts_.snapshots, listing, corrupt.size());
        if (!older_exposed) return older_exposed.why();
        if (*older_exposed) return repair_log(found, machine_applied);
        // A node that keeps no snapshots cannot receive one, so its log must retain every entry
        // that the state machine has applied.
        const bool can_install = keeping_store<typename Parts::store_type>;
        const index_t must_keep =
            machine_applied && !can_install ? machine_applied->index : index_t{};
        if (must_keep && log_conflicts_with(log, *machine_applied))
            return corruption_.reject(corruption, beyond_repair);
        result<recovered_log> repaired = parts_.storage.repair(
            who, parts_.port(), has_snapshot ? &intact_base : nullptr, must_keep);
        if (!repaired) return repaired.why();
        if (repaired->found) return corruption_.reject(corruption, beyond_repair);
        log = std::move(*repaired);
        parts_.self = log.self;
        storage_adapter::limit_batches(parts_.storage, parts_.options.persist_batches_max);
        corruption_.report_repair(corruption);
        return {};
    }
    return corruption_.reject(corruption, beyond_repair);
}

// Handles a start in which the log and the snapshots do not yield a usable state. If the log is
// intact and only the snapshot is missing, the node can start and wait for the leader's snapshot.
// Otherwise the start fails.
//
// Returns false if `start` is ready to use. Returns true if the caller must plan again, because
// removing a corrupt delta snapshot has exposed an older snapshot that was not examined yet.
template <class Parts>
result<bool> startup<Parts>::start_without_state(chosen_start& start,
                                                 std::vector<snapshot_manifest>& listing) {
    const damage corruption = *start.refused;
    if (!corruption_.wants_repair(corruption)) return corruption_.reject(corruption, nullptr);
    if (start.plan.row != 4) return corruption_.reject(corruption, beyond_repair);
    const core::recovered& log = start.seen;
    const configuration& members = log.members.empty() ? log.base.members : log.members.back();
    if (!others_vote(members, parts_.self.self))
        return corruption_.reject(corruption, node_errors.no_snapshot_to_repair);
    const result<bool> older_exposed =
        set_aside_first(parts_.snapshots, listing, start.corrupt.size());
    if (!older_exposed) return older_exposed.why();
    if (*older_exposed) {
        report_damage(parts_, start.corrupt);
        return true;
    }
    start.seen.needs_install = true;
    start.seen.snapshot.reset();
    start.seen.restore_skipped = false;
    start.seen.machine_applied = {};
    if (!start.corrupt.empty())
        start.corrupt.erase(start.corrupt.begin());  // report_repair() below reports this one.
    corruption_.report_repair(corruption);
    return false;
}

}  // namespace detail

RAFTKIT_NAMESPACE_END
