#pragma once
// The state and the services that the objects of the snapshot manager (../snapshots.hpp) share. The
// context refers to none of those objects. Only the event loop may use it.
//
// Invariant: a job of destroy_later() stays alive until it has run, and is then released once.

#include <optional>
#include <utility>
#include <vector>

#include <raftkit/base/detail/lean_vector.hpp>
#include <raftkit/base/detail/owned.hpp>
#include <raftkit/node/detail/components/storage_adapter.hpp>
#include <raftkit/node/detail/space/snapshot_ledger.hpp>
#include <raftkit/node/group_resources.hpp>
#include <raftkit/node/parts.hpp>
#include <raftkit/node/restart_cost.hpp>
#include <raftkit/node/snapshots/progress.hpp>
#include <raftkit/policy/snapshot_quota.hpp>
#include <raftkit/snapshot/coordinator.hpp>
#include <raftkit/snapshot/pins.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace detail {

template <class Parts>
class snapshot_context {
public:
    using machine = typename Parts::machine_type;
    using store = typename Parts::store_type;
    using image = image_of<machine>;
    using writer = restore_writer_of<machine>;
    using apply_progress = typename applier<machine>::progress_t;
    /// A share of the quota that limits concurrent snapshot work across the Raft groups of a
    /// process. Without a quota, the slot is always available.
    using quota_slot =
        typename bare<decltype(quota_of(std::declval<typename Parts::policies_type&>()))>::slot;

    explicit snapshot_context(Parts& parts)
        : saves(install, parts.options.for_snapshots(), parts.self),
          pins(parts.options.snapshot_lease),
          progress(parts),
          parts_(parts) {}
    snapshot_context(snapshot_context&&) = delete;

    /// Runs the next step of `job` once the throttle has admitted `job.bytes`.
    void run_throttled(work_job& job) {
        if (job.bytes != 0 && !job.cancelled()) {
            const instant at = parts_.admitted(job.use, job.bytes, is_late_save(job));
            if (at > parts_.now && !closing()) return throttled.add(job, at);
        }
        run_now(job);
    }
    /// Passes the next step of `job` to the work executor, or to the apply thread if it needs that.
    void run_now(work_job& job) {
        job.running = true;
        ++running_steps;
        job.low_priority = detail::adapts_to_log_latency(parts_.policies.throttle) &&
                           parts_.log_busy() && !closing() && !is_late_save(job) &&
                           !detail::allows_large_steps(parts_.policies.throttle);
        if (job.needs_apply_thread) return parts_.run_on_apply_thread(parts_.apply_executor, job);
        parts_.policies.work_on.run(job);
    }
    /// Cancels `job` and ends its wait for the throttle.
    void cancel(work_job& job) noexcept {
        job.cancel();
        throttled.expedite(&job);
    }

    /// Destroys an image and restore writers on the work executor, since that can take a long time.
    void destroy_later(std::optional<image> state, std::vector<writer> writers = {}) {
        if (!state && writers.empty()) return;
        destroy_jobs_.push_back(
            make_owned<destroy_job>(std::move(state), std::move(writers), parts_.port()));
        run_now(*destroy_jobs_.back());
    }
    /// Frees `job`, a job that destroy_later() started, after it has run.
    void release_destroy_job(const operation* job) {
        const auto released =
            destroy_jobs_.erase_if([&](const auto& each) { return each.get() == job; });
        RAFTKIT_ASSERT(released == 1);
    }

    bool idle() const noexcept { return destroy_jobs_.empty() && throttled.empty(); }
    /// Whether the node is closing. A closing node starts no new snapshot work, except for saving a
    /// final snapshot.
    bool closing() const noexcept { return close_at != never; }
    /// Whether the log was compacted past the newest snapshot, at the state machine's durable
    /// index. No stored snapshot can then bring a peer up to date.
    bool state_is_only_in_machine() const noexcept {
        return detail::capabilities_of(parts_.machine).cuts_log &&
               saves.newest().next() < parts_.core->status().first;
    }
    /// The space that a snapshot takes in the store, or 0 if the store does not report it.
    u64 stored_bytes(const snapshot_manifest& manifest) const noexcept {
        if constexpr (sized_store<store>) return parts_.snapshots.stored_bytes(manifest);
        return 0;
    }
    /// Returns true if a shortage may remove an older snapshot. That excludes one that is in use,
    /// and one that the retention policy keeps regardless of later saves.
    bool is_expendable(const kept_snapshots::entry& older) const noexcept {
        const snapshot_meta& meta = older.manifest.meta;
        const kept_snapshot oldest{meta.id, meta.bytes, 1U << 30, older.published_at, meta.origin};
        return !pins.pinned(meta.id) && !parts_.policies.retention.keeps(oldest, parts_.now);
    }
    /// Returns true if a snapshot other than the newest one is in use, for example by a transfer.
    bool is_older_pinned() const noexcept {
        return std::ranges::any_of(saves.kept().entries(), [&](const kept_snapshots::entry& each) {
            return &each != saves.kept().newest() && pins.pinned(each.manifest.meta.id);
        });
    }
    /// Returns a function that checks whether the log has free space for a number of bytes.
    auto fits() const noexcept {
        return [&]([[maybe_unused]] u64 bytes) {
            if constexpr (need::storage_ready_for<typename Parts::storage_type>)
                return bool(parts_.storage.ready_for(bytes));
            return true;
        };
    }
    /// Returns a function that checks whether the log leaves a number of bytes to snapshots.
    auto snapshot_fits() const noexcept {
        return storage_adapter::snapshot_fits(parts_.storage, parts_.space.wanted_bytes());
    }
    /// Returns the ledger of the host whose log is on the disk of the store, or else a private one.
    snapshot_ledger& ledger() noexcept {
        hosting::group_resources* const host = parts_.options.resources;
        return host != nullptr && !is_store_elsewhere ? host->snapshots : own_ledger_;
    }

    snapshot_actions actions;
    detail::install install;
    coordinator saves;
    snapshot_pins pins;
    paced_jobs throttled;
    progress_tracker<Parts> progress;
    restart_cost cost;
    instant close_at = never;
    u32 running_steps = 0;  ///< The job steps that the work executor has not completed yet.
    u64 newest_bytes = 0;   ///< The size of the snapshot that was last saved, restored or listed.
    u64 shared_bytes = 0;   ///< The bytes of the files that the next save is expected to link.
    bool copies_files = false;  ///< The last save shared nothing, so links may be impossible.
    /// Stored data is corrupt but the state machine is intact, so a full snapshot must be saved.
    bool needs_repair_save = false;
    /// A peer or a merge has found a wrong digest, so the stored snapshots must be verified now.
    bool needs_scrub = false;
    /// Space is short, so the superseded snapshots in quarantine must be deleted.
    bool needs_pruning = false;
    /// The store of this hosted group is not on the disk of the log.
    bool is_store_elsewhere = false;

private:
    struct destroy_job : work_job {
        destroy_job(std::optional<image> state, std::vector<writer> old_writers, completion_port to)
            : work_job(&run_job_step<destroy_job>, to, bulk_use::save),
              old_image(std::move(state)),
              writers(std::move(old_writers)) {}
        void step() noexcept {
            old_image.reset();
            writers.clear();
            done = true;
        }
        std::optional<image> old_image;
        std::vector<writer> writers;
    };

    // A late save does not yield to the log, which would otherwise have to reject commands. A
    // hosted group cannot decide that alone, because it shares the log and the throttle.
    bool is_late_save(const work_job& job) const noexcept {
        return job.use == bulk_use::save && parts_.space.is_save_late() &&
               progress.find(bulk_use::save) != nullptr && parts_.options.resources == nullptr;
    }

    Parts& parts_;
    lean_vector<owned<destroy_job>> destroy_jobs_;
    snapshot_ledger own_ledger_;
};

}  // namespace detail

RAFTKIT_NAMESPACE_END
