#pragma once
// Choosing the start plan (core/README.md) with a look at the one snapshot that would cost the log,
// in row 7: an install that a crash interrupted is read through before the log is reset to it,
// because afterwards there is nothing to fall back to.
//
//   gather, reconcile --> row 7 --> read through --> sound: reset to it
//         ^                              | damaged
//         +---- without it --------------+---> no plan without it: open() fails and names its file
//
// Nothing is changed unless a plan was found; then what is damaged is set aside and reported.

#include <optional>
#include <string>
#include <utility>
#include <vector>

#include <raftkit/base/detail/fault_class.hpp>
#include <raftkit/concepts/detail/snapshot_hooks.hpp>
#include <raftkit/concepts/observer.hpp>
#include <raftkit/concepts/policies.hpp>
#include <raftkit/node/startup/recovered.hpp>
#include <raftkit/snapshot/read_through.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace detail {

struct chosen_start {
    core::recovered seen;
    core::start_plan plan;
    std::vector<damage> gone;       // snapshots that were set aside before there was this plan
    std::vector<damage> corrupt;    // snapshots that the plan does without
    std::optional<damage> refused;  // there is no plan
};

template <class Parts>
void report_damage(Parts& parts, const std::vector<damage>& found) {
    for (const damage& each : found) parts.notify(damage_found{each, damage_verdict::refuse});
}

// Damage that a reader would find; an error: the disk can't be read.
template <class Store>
result<std::optional<damage>> corruption_in(Store& store, snapshot_id id, u32 chunk_bytes) {
    u32 section = 0;
    const error why = read_through(store, id, chunk_bytes, section);
    if (!why) return std::optional<damage>{};
    if (!is_corrupt(why)) return why;
    std::string file;
    if constexpr (locating_store<Store>) file = store.file_of(id, section);
    return std::optional<damage>(damage_in(id, why, std::move(file)));
}

// The first `count` of the listing were found damaged. True: the listing begins with one that
// nobody has looked at, because a chain of deltas loses its damaged links alone.
template <class Store>
result<bool> set_aside_first(Store& store, std::vector<snapshot_manifest>& listing,
                             std::size_t count) {
    if (count == 0) return false;
    for (std::size_t each = 0; each < count; ++each) {
        const result<void> done = quarantine_or_remove(store, listing[each].meta.id);
        if (!done && done.why().code != errc::not_found) return done.why();
    }
    const snapshot_id expected = count < listing.size() ? listing[count].meta.id : snapshot_id{};
    result<std::vector<snapshot_manifest>> left = store.list();
    if (!left) return left.why();
    listing = std::move(*left);
    return !listing.empty() && listing.front().meta.id != expected;
}

// `listing` loses what is set aside. An error: the disk can't be read, or can't be changed.
template <class Store>
[[gnu::cold]] result<chosen_start> choose_start(const recovered_log& log,
                                                std::vector<snapshot_manifest>& listing,
                                                const machine_at_startup& machine, Store& store,
                                                u32 chunk_bytes) {
    chosen_start made;
    std::vector<snapshot_manifest> left = listing;
    for (;;) {
        made.seen = gather(log, left, machine.at);
        made.plan = plan_start(made.seen, machine);
        const bool resets = made.plan.action == core::start_action::reset_to_snapshot;
        if (!resets || made.seen.restore_skipped) break;
        auto broken = corruption_in(store, made.seen.snapshot->id, chunk_bytes);
        if (!broken) return broken.why();
        if (!*broken) break;
        made.corrupt.push_back(std::move(**broken));
        left.erase(left.begin());
    }
    if (made.plan.action == core::start_action::damaged) {
        made.refused = made.corrupt.empty() ? damage_of(made.plan) : made.corrupt.front();
        return made;
    }
    const result<bool> another = set_aside_first(store, listing, made.corrupt.size());
    if (!another) return another.why();
    if (!*another) return made;
    result<chosen_start> again = choose_start(log, listing, machine, store, chunk_bytes);
    if (!again) return again;
    for (damage& later : again->gone) made.corrupt.push_back(std::move(later));
    again->gone.swap(made.corrupt);
    return again;
}

}  // namespace detail

RAFTKIT_NAMESPACE_END
