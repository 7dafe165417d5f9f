#pragma once
// What a start does about damage when the corruption policy wants a repair.
//
//   what is damaged                                 what follows
//   entries; term and vote are known                the log comes back behind a fence
//   no snapshot reaches the log, which is whole     phase needs_install: votes and stores
//   anything else, or nobody has the rest           refused: only a new directory helps
//
// The rest is the core's business: it fetches what is missing, and lifts the fence.

#include <raftkit/node/detail/startup/startup.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace detail {

// `durable`: what the machine holds by itself. Ensures: without an error `log` is whole, durable
// and behind a fence, and the listing begins with a snapshot that can be read, if it holds any.
template <class Parts>
error startup<Parts>::repair_log(on_disk& found, const std::optional<log_id>& durable) {
    const identity& who = found.who;
    recovered_log& log = found.log;
    std::vector<snapshot_manifest>& listing = found.listing;
    const damage seen = *log.found;
    if constexpr (requires { parts_.storage.repair(who, parts_.port(), nullptr, index_t{}); }) {
        std::vector<damage> corrupt;
        while (corrupt.size() < listing.size()) {
            auto broken = corruption_in(parts_.snapshots, listing[corrupt.size()].meta.id,
                                        parts_.options.snapshot_chunk_bytes);
            if (!broken) return broken.why();
            if (!*broken) break;
            corrupt.push_back(std::move(**broken));
        }
        log_base sound;
        bool saved = corrupt.size() < listing.size();
        // A snapshot from before such a log begins may be of any age, and so may its members.
        if (saved && cuts_log(parts_.machine))
            saved = listing[corrupt.size()].meta.id.at.index >= log.base.at.index;
        if (saved) {
            const snapshot_meta& newest = listing[corrupt.size()].meta;
            sound = {newest.id.at, newest.members};
        }
        const configuration& members = !log.members.empty() ? log.members.back()
                                       : saved              ? sound.members
                                                            : log.base.members;
        if (!others_vote(members, parts_.self.self))
            return damage_.refuse(seen, "beyond repair: no other voter has what is damaged");
        // First: a log that begins anew at the sound one would end before those, and the next start
        // would take that for a lost suffix.
        report_damage(parts_, corrupt);
        const result<bool> another = set_aside_first(parts_.snapshots, listing, corrupt.size());
        if (!another) return another.why();
        if (*another) return repair_log(found, durable);
        // Where no snapshots are kept none can come: the log has to hold what the machine applied.
        const bool fetches = keeping_store<typename Parts::store_type>;
        const index_t reaches = durable && !fetches ? durable->index : index_t{};
        if (reaches && superseded(log, *durable)) return damage_.refuse(seen, beyond_repair);
        result<recovered_log> repaired =
            parts_.storage.repair(who, parts_.port(), saved ? &sound : nullptr, reaches);
        if (!repaired) return repaired.why();
        if (repaired->found) return damage_.refuse(seen, beyond_repair);
        log = std::move(*repaired);
        parts_.self = log.self;
        parts_.limit_batches();
        damage_.repaired(seen);
        return {};
    }
    return damage_.refuse(seen, beyond_repair);
}

// There is no start plan. Only where the log is whole, and its state alone is missing, a leader can
// help. True: what was left of a chain may do, and has to be looked at.
template <class Parts>
result<bool> startup<Parts>::go_without_state(chosen_start& start,
                                              std::vector<snapshot_manifest>& listing) {
    const damage seen = *start.refused;
    if (!damage_.wants_repair(seen)) return damage_.refuse(seen, nullptr);
    if (start.plan.row != 4) return damage_.refuse(seen, beyond_repair);
    const core::recovered& log = start.seen;
    const configuration& members = log.members.empty() ? log.base.members : log.members.back();
    if (!others_vote(members, parts_.self.self))
        return damage_.refuse(seen, "beyond repair: no other voter has a snapshot");
    const result<bool> another = set_aside_first(parts_.snapshots, listing, start.corrupt.size());
    if (!another) return another.why();
    if (*another) {
        report_damage(parts_, start.corrupt);
        return true;
    }
    start.seen.needs_install = true;
    start.seen.snapshot.reset();
    start.seen.restore_skipped = false;
    start.seen.machine_applied = {};
    if (!start.corrupt.empty())
        start.corrupt.erase(start.corrupt.begin());  // it is what was refused
    damage_.repaired(seen);
    return false;
}

}  // namespace detail

RAFTKIT_NAMESPACE_END
