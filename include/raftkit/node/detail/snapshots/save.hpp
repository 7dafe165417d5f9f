#pragma once
// Saves a snapshot when the coordinator orders one. The saver captures an image of the state
// machine, and writes it with a save_job, either in full or as a delta against the previous
// snapshot. It also merges a finished chain of deltas into one full snapshot.
//
//   capture -> captured -> start_save -> save_stepped ... -> coordinator::saved
//
// Invariants:
// - At most one save runs at a time. It holds the quota slot from its capture until its job ends.
// - A delta is always based on the newest published snapshot.

#include <algorithm>
#include <optional>
#include <type_traits>
#include <utility>

#include <raftkit/base/detail/owned.hpp>
#include <raftkit/node/delta_states.hpp>
#include <raftkit/node/detail/snapshots/capture_transfer.hpp>
#include <raftkit/node/detail/snapshots/context.hpp>
#include <raftkit/port/detail/file_sections.hpp>
#include <raftkit/snapshot/jobs/consolidate_job.hpp>
#include <raftkit/snapshot/jobs/save_job.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace detail {

template <class Parts>
class snapshot_saver {
    using context = snapshot_context<Parts>;
    using store = typename context::store;
    using image = typename context::image;
    using apply_progress = typename context::apply_progress;

public:
    snapshot_saver(Parts& parts, snapshot_context<Parts>& shared)
        : parts_(parts),
          shared_(shared),
          quota_slot_(detail::quota_of(parts.policies), bulk_use::save, parts.port()) {}

    /// Asks the applier to capture an image of the state machine. If the quota of concurrent
    /// snapshot work is exhausted, advance() asks later.
    void capture() {
        if constexpr (requires { quota_slot_.set_alone(true); }) {
            const snapshot_ledger& disk = shared_.ledger();
            const bool two_fit = shared_.snapshot_fits()(disk.needed_bytes() + disk.largest());
            quota_slot_.set_alone(!two_fit || shared_.saves.lacks_space());
        }
        if (quota_slot_.take(parts_.now)) prepare_capture();
    }
    void advance() {
        if (quota_slot_.came()) prepare_capture();
        if (transfer_ && !transfer_->advance()) queue_capture();
    }
    instant deadline() const noexcept { return transfer_ ? transfer_->deadline() : never; }
    /// Returns true if the applier's next step may capture the state.
    bool capture_is_queued() const noexcept { return is_queued_; }

    /// Takes the result of a capture from the applier, and saves the image if the coordinator
    /// agrees.
    void captured(apply_progress& step_result) {
        is_queued_ = false;
        last_capture_took_ = step_result.capture_took;
        shared_.cost.captured();
        if (step_result.captured_image) image_.emplace(std::move(*step_result.captured_image));
        result<snapshot_basis> basis = image_ ? parts_.core->basis_at(step_result.captured_at)
                                              : result<snapshot_basis>(step_result.capture_failed);
        std::optional<snapshot_manifest> manifest =
            shared_.saves.captured(std::move(basis), unix_ms(), parts_.now, shared_.actions);
        if (manifest) return start_save(std::move(*manifest), step_result.capture_took);
        quota_slot_.give();
        if (image_) drop_image();
    }

    /// Keeps the image of the state that was just captured, or restored up to `restored_at`, so
    /// that the next snapshot can be a delta against it.
    void keep_delta_base(apply_progress& step_result, index_t restored_at) {
        if constexpr (incremental) {
            if (!step_result.state || parts_.options.snapshot_chain_max < 2) return;
            shared_.destroy_later(
                step_result.committed
                    ? bases_.restored(std::move(step_result.state), restored_at)
                    : bases_.taken(std::move(step_result.state), step_result.captured_at));
        }
    }

    void cancel_save() {
        if (quota_slot_.waits() || transfer_) {
            transfer_.reset();
            quota_slot_.give();
            const error why{errc::cancelled, 0, "snapshot_quota"};
            return void(shared_.saves.captured(why, 0, parts_.now, shared_.actions));
        }
        if (job_) shared_.cancel(*job_);
    }
    void cancel_merge() {
        if constexpr (may_merge) {
            if (merge_) shared_.cancel(*merge_);
        }
    }

    /// Reports a failed or cancelled save to the observer.
    [[gnu::cold]] void report_failure(error why, const char* cause) {
        const std::optional<snapshot_move> ended = shared_.progress.end(bulk_use::save);
        const log_id at = ended ? ended->id.at : log_id{};
        parts_.notify(snapshot_failed{bulk_use::save, at, why, cause, {}});
    }

    /// Records the progress after a step of `job`. Returns false unless it is an unfinished save.
    bool record_progress(const operation* job) {
        if (!job_ || job != &*job_ || job_->done) return false;
        shared_.progress.update(bulk_use::save, job_->saved_bytes());
        return true;
    }
    /// Continues after a step of `job`. Returns false if the job belongs to another object.
    bool try_continue(const operation* job) {
        if constexpr (may_merge) {
            if (merge_ && job == &*merge_) {
                merge_stepped();
                return true;
            }
        }
        if (!job_ || job != &*job_) return false;
        save_stepped();
        return true;
    }

    bool waits_for_quota() const noexcept { return quota_slot_.waits(); }
    void release_quota() noexcept { quota_slot_.give(); }
    bool idle() const noexcept {
        return shared_.saves.phase() == save_phase::idle && !job_ && !merge_ && !image_;
    }

private:
    using job_t = save_job<image, store>;
    struct unused {};
    // With proxies, these two features are compiled, and the capabilities decide at run time.
    static constexpr bool incremental =
        maybe_incremental<typename context::machine> && (chaining_store<store> || is_proxy<store>);
    static constexpr bool may_merge = merging_store<store> || is_proxy<store>;
    using merge_job = std::conditional_t<is_proxy<store>, job_t, consolidate_job<store>>;

    // Returns 0 if the node has no wall clock.
    i64 unix_ms() const noexcept {
        return parts_.clocks.unix_ns != nullptr ? parts_.clocks.unix_ns() / 1'000'000 : 0;
    }

    // A leader first tries to transfer leadership if its last capture was slow. The absolute limit
    // keeps the scheduling delays of a busy host from counting when the election timeout is short.
    // Only the leader's snapshot helps a lagging peer, and a full log has little space for votes.
    void prepare_capture() {
        const duration slow = std::max(parts_.options.election_timeout_min, milliseconds(500));
        const bool must_stay = shared_.saves.purpose() != save_purpose::routine;
        if (last_capture_took_ >= slow && !must_stay) transfer_.emplace(parts_, last_capture_took_);
        if (!transfer_ || !transfer_->advance()) queue_capture();
    }

    void queue_capture() {
        transfer_.reset();
        is_queued_ = true;
        began_ = parts_.now;
        const image* base = choose_delta_base();
        parts_.queue.capture(base, delta_of_.at.index);
    }

    void start_save(snapshot_manifest manifest, duration capture_took) {
        RAFTKIT_ASSERT(image_.has_value() && !job_);
        parts_.notify(snapshot_begun{manifest.meta.id.at, shared_.saves.cause(), capture_took});
        shared_.progress.begin({bulk_use::save, {}, manifest.meta.id});
        manifest.made_from = delta_of_;
        cancel_merge();
        manifest.schema = detail::capabilities_of(parts_.machine).schema;
        snapshot_options options = parts_.options.for_snapshots();
        options.snapshot_free_min = parts_.space.free_bytes_min(shared_.fits());
        // Such a save writes little, and releases the files that the state machine has replaced.
        if (parts_.space.has_state_shortage() && shared_.shared_bytes != 0)
            options.snapshot_free_min = 0;
        parts_.space.set_saving(true);
        job_ = make_owned<job_t>(parts_.snapshots, std::move(*image_), std::move(manifest), options,
                                 parts_.port());
        job_->keeps_bad_copy = shared_.saves.counts().failures == 0;
        image_.reset();
        shared_.actions.add(order::run_job{&*job_});
    }

    void drop_image() {
        shared_.destroy_later(std::exchange(image_, std::nullopt));
        update_delta_base(false);
    }

    void save_stepped() {
        job_->running = false;
        if (job_->done) return finish_save();
        if (job_->stage() == job_t::stage_t::publish) {
            job_->took(parts_.now - began_);
            if (!shared_.saves.may_publish()) job_->cancel();
            parts_.space.set_saving(shared_.saves.phase() == save_phase::saving);
        }
        shared_.run_throttled(*job_);
    }

    void finish_save() {
        quota_slot_.give();
        parts_.space.set_saving(false);
        const error status = job_->status;
        const snapshot_manifest* published =
            !status && job_->published() ? &*job_->published() : nullptr;
        const auto* listing = job_->listing() ? &*job_->listing() : nullptr;
        if (published != nullptr) {
            shared_.needs_repair_save = false;
            has_merged_ = false;
            shared_.cost.saved();
            shared_.copies_files = job_->shared_bytes() == 0;
            // A save after a compaction shares no file with its predecessor, but links them all.
            has_linked_files_ |= !shared_.copies_files;
            shared_.shared_bytes = 0;
            for (const section_meta& each : published->sections)
                shared_.shared_bytes += has_linked_files_ && is_shared_file(each) ? each.bytes : 0;
            const u64 bytes = published->meta.bytes, warn = parts_.options.snapshot_bytes_warn;
            const u64 before = std::exchange(shared_.newest_bytes, bytes);
            const duration write = shared_.progress.complete(bulk_use::save, job_->saved_bytes());
            parts_.notify(snapshot_published{
                published->meta.id, snapshot_origin::captured, bytes, parts_.now - began_, write,
                warn != 0 && before <= warn && warn < bytes, shared_.saves.cause(), unix_ms(),
                shared_.stored_bytes(*published)});
            parts_.core->snapshot_published(published->meta);
        } else if (status.code == errc::cancelled) {
            // A cancellation is reported here, because the coordinator reports only real failures.
            report_failure(status, shared_.saves.cause());
        }
        shared_.saves.saved(status, published, listing, parts_.now, shared_.actions);
        update_delta_base(published != nullptr);
        job_.reset();
        merge_finished_chain();
    }

    // ---- Deltas ----

    // Sets `delta_of_` and returns the state that the next save is a delta of. Returns null if the
    // next save must be a full snapshot.
    const image* choose_delta_base() noexcept {
        delta_of_ = {};
        if constexpr (incremental) {
            if (parts_.wants_typed_deltas && (parts_.agreed_traits & core::trait_typed_deltas) == 0)
                return nullptr;
            const kept_snapshots::entry* newest = shared_.saves.kept().newest();
            if (newest == nullptr || shared_.needs_repair_save) return nullptr;
            const snapshot_meta& base_meta = newest->manifest.meta;
            const image* const state = bases_.stored_at(base_meta.id.at.index);
            if (state == nullptr || !can_extend_chain(newest->manifest)) return nullptr;
            // A chain has a single schema, which its newest link states.
            if (newest->manifest.schema != detail::capabilities_of(parts_.machine).schema)
                return nullptr;
            // One corrupt file can make a whole chain of deltas unusable. If only one snapshot is
            // stored and the retention policy would keep two, the next snapshot is therefore a full
            // one.
            const kept_snapshot as_second_newest{base_meta.id, base_meta.bytes, 1,
                                                 newest->published_at, base_meta.origin};
            const bool is_only_snapshot = shared_.saves.kept().previous() == nullptr;
            if (is_only_snapshot && parts_.options.snapshot_fallback &&
                parts_.policies.retention.keeps(as_second_newest, parts_.now))
                return nullptr;
            if (has_merged_ && fallback_is_outdated(base_meta)) return nullptr;
            delta_of_ = base_meta.id;
            return state;
        }
        return nullptr;
    }

    // A merge replaces the newest chain, so only a full save retires the snapshot before it. That
    // save is due once the log that is kept for the older snapshot is larger than the state.
    bool fallback_is_outdated(const snapshot_meta& newest) const noexcept {
        const kept_snapshots::entry* older = shared_.saves.kept().previous();
        return older != nullptr && shared_.cost.replay_bytes(older->manifest.meta.id.at.index) >
                                       std::max<u64>(newest.bytes, 1U << 20);
    }
    bool can_extend_chain(const snapshot_manifest& chain) const noexcept {
        return takes_delta(chain, parts_.options.snapshot_chain_max);
    }

    void update_delta_base(bool saved) {
        if constexpr (incremental) shared_.destroy_later(bases_.save_ended(saved));
    }

    // Merges a chain that can take no more deltas into one full snapshot. If a new snapshot is
    // started during the merge, it is written in full and the merge is cancelled.
    void merge_finished_chain() {
        if constexpr (may_merge) {
            if (!store_capabilities_of(parts_.snapshots).merges_chains) return;
            const kept_snapshots::entry* newest = shared_.saves.kept().newest();
            if (merge_ || shared_.closing() || newest == nullptr) return;
            const snapshot_manifest& chain = newest->manifest;
            if (deltas_in(chain).deltas == 0 || can_extend_chain(chain)) return;
            if (const error why = detail::capabilities_of(parts_.machine).check_snapshot(chain))
                return report_merge_failure(why);
            merge_ = make_owned<merge_job>(parts_.snapshots, merged_image(chain.meta.id),
                                           in_place_of(chain), parts_.options.for_snapshots(),
                                           parts_.port());
            shared_.run_now(*merge_);
        }
    }

    auto merged_image(snapshot_id chain) {
        if constexpr (is_proxy<store>) {
            return parts_.snapshots.merged_image(chain);
        } else {
            return chain_image<store>(parts_.snapshots, chain);
        }
    }

    void merge_stepped() {
        merge_->running = false;
        if (!merge_->done) return shared_.run_throttled(*merge_);
        if (merge_->listing())
            shared_.saves.relisted(*merge_->listing(), parts_.now, shared_.actions);
        const error why = merge_->status;
        merge_.reset();
        has_merged_ = !why;
        shared_.needs_scrub |= why.code == errc::corrupt;
        // A newer snapshot cancels the merge or removes its chain, which is not a failure.
        if (why && why.code != errc::cancelled && why.code != errc::not_found)
            report_merge_failure(why);
    }

    [[gnu::cold]] void report_merge_failure(error why) {
        const kept_snapshots::entry* newest = shared_.saves.kept().newest();
        const log_id at = newest != nullptr ? newest->manifest.meta.id.at : log_id{};
        parts_.notify(snapshot_failed{bulk_use::save, at, why, "merge", {}});
    }

    Parts& parts_;
    snapshot_context<Parts>& shared_;
    typename context::quota_slot quota_slot_;
    std::optional<capture_transfer> transfer_;  // The capture waits for this transfer.
    bool is_queued_ = false, has_linked_files_ = false;
    duration last_capture_took_;
    std::optional<image> image_;  // The captured state, until it is passed to the job.
    owned<job_t> job_;
    instant began_{};  // When the capture was queued.
    // The snapshot against which the current one is a delta, or 0 if the current one is a full
    // snapshot.
    snapshot_id delta_of_;
    bool has_merged_ = false;  // The newest snapshot is the result of a merge.
    [[no_unique_address]] std::conditional_t<incremental, delta_states<image>, unused> bases_;
    owned<std::conditional_t<may_merge, merge_job, unused>> merge_;
};

}  // namespace detail

RAFTKIT_NAMESPACE_END
