#pragma once
// Queues the short calls to the snapshot store, and keeps the node's list of snapshots true to the
// store: it verifies the stored snapshots, notices deleted ones, and bounds the quarantine.
//
// The store_queue runs those calls one at a time, in the order of their requests. Event loop only.

#include <optional>
#include <utility>

#include <raftkit/base/detail/errors/store.hpp>
#include <raftkit/base/detail/fault_class.hpp>
#include <raftkit/node/detail/snapshots/scheduler.hpp>
#include <raftkit/snapshot/jobs/store_queue.hpp>
#include <raftkit/snapshot/scrubber.hpp>
#include <raftkit/snapshot/store/frames.hpp>

RAFTKIT_NAMESPACE_BEGIN
namespace detail {

template <class Parts>
class store_keeper {
    using store = typename Parts::store_type;
    using store_call = store_request::kind;

public:
    store_keeper(Parts& parts, snapshot_context<Parts>& shared,
                 snapshot_scheduler<Parts>& scheduler)
        : parts_(parts),
          shared_(shared),
          scheduler_(scheduler),
          store_calls_(parts.snapshots, parts.port()),
          scrubber_(parts.snapshots, parts.port()) {}

    void call(store_request request) {
        store_calls_.add(std::move(request));
        start_store_call();
    }
#pragma GCC diagnostic push
#ifndef __clang__  // With -O2, g++ 12 wrongly reports a read from an empty std::optional.
#pragma GCC diagnostic ignored "-Wmaybe-uninitialized"
#endif
    void call(store_call what, snapshot_id id = {}) { call({what, id, {}}); }
#pragma GCC diagnostic pop
    void remove(snapshot_id id) {
        shared_.saves.leaves(id);
        call(store_call::remove, id);
    }
    void request_snapshot(snapshot_ticket& request) {
        // The newest snapshot may answer the request, but only if it still exists.
        if (!may_lose_files() || shared_.saves.newest() < parts_.core->applied())
            return shared_.saves.request(request, parts_.now, shared_.actions);
        call({store_call::list, {}, {}, &request});
    }
    void look_for_deleted_files() {
        if (may_lose_files()) call(store_call::list);
    }

    /// Keeps two superseded snapshots in quarantine, or none while space is short. The newest
    /// snapshot supersedes nothing until its save has been verified, or its install has completed.
    void prune_quarantine() {
        const kept_snapshots::entry* newest = shared_.saves.kept().newest();
        const snapshot_id before = verified_;
        const bool is_saving = shared_.saves.phase() != save_phase::idle;
        if (newest != nullptr && !newest->manifest.meta.installing && !is_saving)
            verified_ = newest->manifest.meta.id;
        const bool is_short =
            shared_.needs_pruning || parts_.space.must_free_reserve() || parts_.space.lacks_space();
        if (shared_.closing() || (verified_ == before && (!is_short || parts_.now < prune_at_)))
            return;
        if (is_short) prune_at_ = parts_.now + seconds(10);
        shared_.needs_pruning = false;
        call({.what = store_call::prune, .id = verified_, .who = {}, .kept = is_short ? 0U : 2U});
    }

    void schedule_scrubs() {
        if (scheduler_.serving())
            scrubber_.every(parts_.options.snapshot_scrub_interval, parts_.now);
    }
    void scrub_now() noexcept { scrubber_.restart(); }
    void stop_scrubbing() { scrubber_.stop(shared_.actions); }

    /// Continues after a step of `job`. Returns false if the job belongs to another object.
    bool try_continue(const operation* job) {
        const bool is_call = store_calls_.owns(job);
        if (!is_call && !scrubber_.owns(job)) return false;
        is_call ? store_call_finished() : scrubber_stepped();
        return true;
    }
    void advance() {
        if (measures_disk() && parts_.now >= measure_at_) {
            measure_at_ = parts_.now + measure_interval;
            call(store_call::measure);
        }
        if (parts_.now >= look_at_) {
            look_at_ = parts_.now + measure_interval;
            look_for_deleted_files();
        }
        if (std::exchange(shared_.needs_scrub, false) &&
            !detail::store_capabilities_of(parts_.snapshots).verifies_chunks)
            scrubber_.restart();
        if (scheduler_.serving()) {
            scrubber_.advance(parts_.now, shared_.saves.kept(), parts_.options.snapshot_chunk_bytes,
                              shared_.actions);
        }
    }
    instant deadline() const noexcept {
        instant next = scheduler_.serving() ? scrubber_.deadline() : never;
        if (measures_disk()) next = earliest(next, measure_at_);
        return may_lose_files() ? earliest(next, look_at_) : next;
    }
    bool idle() const noexcept { return store_calls_.idle() && scrubber_.idle(); }

private:
    static constexpr duration measure_interval = seconds(60);

    void start_store_call() {
        if (work_job* next = store_calls_.start()) shared_.run_throttled(*next);
    }

    void store_call_finished() {
        store_outcome& outcome = store_calls_.finished();
        if (outcome.asked.found) report_corruption(outcome);
        if (outcome.asked.what == store_call::measure) {
            const auto free = outcome.status ? std::nullopt : std::optional(outcome.free_bytes);
            if (!scheduler_.reserve().measured(free) && free) parts_.notify(disk_measured{*free});
        } else if (outcome.asked.what == store_call::open) {
            parts_.complete(*outcome.asked.ticket, outcome.status);
        } else if (outcome.asked.what == store_call::remove) {
            parts_.notify(snapshot_removed{outcome.asked.id, outcome.status});
            shared_.saves.removed(outcome.asked.id, outcome.status, shared_.actions);
        } else if (outcome.asked.what == store_call::prune) {
            if (outcome.status) parts_.notify(snapshot_failed{bulk_use::scrub, {}, outcome.status});
        } else if (outcome.listing) {
            adopt_listing(outcome);
        }
        if (outcome.asked.what == store_call::list && outcome.asked.ticket != nullptr)
            shared_.saves.request(*outcome.asked.ticket, parts_.now, shared_.actions);
        start_store_call();
    }

    // A store answers from its catalog, and notices a deleted directory only when it lists.
    // A listing during a save or an install could show a snapshot that is not verified yet.
    bool may_lose_files() const noexcept {
        return detail::store_capabilities_of(parts_.snapshots).quarantines &&
               scheduler_.serving() && !shared_.saves.kept().empty() && !shared_.closing() &&
               shared_.saves.quiet() && !shared_.install.runs();
    }
    // Replaces the newest snapshot if it has disappeared without being quarantined.
    void adopt_listing(const store_outcome& outcome) {
        // A routine look that finds nothing missing must not cause a compaction.
        if (outcome.asked.what == store_call::list &&
            outcome.listing->size() >= shared_.saves.kept().size())
            return;
        const kept_snapshots::entry* newest = shared_.saves.kept().newest();
        const snapshot_id before = newest != nullptr ? newest->manifest.meta.id : snapshot_id{};
        shared_.saves.relisted(*outcome.listing, parts_.now, shared_.actions);
        const bool was_quarantined =
            outcome.asked.what == store_call::quarantine && !outcome.status;
        if (!was_quarantined && shared_.saves.newest() < before.at.index) {
            const error why{errc::corrupt, 0, store_errors.snapshot_deleted};
            parts_.notify(
                damage_found{damage_in(before, why, "snap-" + snapshot_disk::name_of(before)),
                             damage_verdict::repair});
            shared_.needs_repair_save = true;
        }
        shared_.actions.next.trigger |= shared_.needs_repair_save;
    }

    // Reports a corrupt snapshot that has been quarantined. The state machine still holds the
    // state, so the node saves a new snapshot in its place. If the corrupt snapshot belonged to an
    // unfinished install, the leader offers it again instead.
    void report_corruption(const store_outcome& outcome) {
        if (outcome.status.code == errc::not_found) return;  // Another reader found it first.
        parts_.notify(damage_found{*outcome.asked.found, damage_verdict::repair});
        const kept_snapshots::entry* corrupt = shared_.saves.kept().find(outcome.asked.id);
        shared_.needs_repair_save |= corrupt == nullptr || !corrupt->manifest.meta.installing;
    }

    // Handles a step of the scrubber, which periodically verifies stored snapshots. A read error
    // that the store has not confirmed as corruption quarantines nothing. If it repeats in the
    // newest snapshot, the node saves another one as soon as it has applied an entry.
    void scrubber_stepped() {
        scrubber_.stepped(shared_.actions);
        const error why = scrubber_.ended_by();
        const snapshot_id id = scrubber_.looked_at();
        if (!why || is_corrupt(why) || why.code == errc::cancelled) return;
        if (fault_of(why) == fault_class::missing) return look_for_deleted_files();
        parts_.notify(snapshot_failed{bulk_use::scrub, id.at, why});
        const kept_snapshots::entry* newest = shared_.saves.kept().newest();
        if (!is_unreadable(why) || newest == nullptr || newest->manifest.meta.id != id) return;
        if (std::exchange(unreadable_, id) != id) return scrubber_.restart();
        shared_.needs_repair_save = shared_.actions.next.trigger = true;
    }

    // The periodic measurement runs only if the observer or a subscriber wants its result.
    bool measures_disk() const noexcept {
        return detail::store_capabilities_of(parts_.snapshots).measures_space &&
               (observes_event<disk_measured>(parts_.policies.observer) ||
                parts_.feed.has_subscribers()) &&
               !shared_.closing();
    }

    Parts& parts_;
    snapshot_context<Parts>& shared_;
    snapshot_scheduler<Parts>& scheduler_;
    store_queue<store> store_calls_;
    scrubber<store> scrubber_;
    snapshot_id unreadable_;  // The last snapshot that the scrubber could not read.
    snapshot_id verified_;    // The snapshot that supersedes quarantined ones.
    instant measure_at_{}, look_at_{}, prune_at_{};
};

}  // namespace detail
RAFTKIT_NAMESPACE_END
