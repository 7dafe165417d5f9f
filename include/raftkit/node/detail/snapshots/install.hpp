#pragma once
// The follower's side of InstallSnapshot. It connects the receiver to the core and the observer,
// and then restores the state machine. ship.hpp has the leader's side. The functions of both files
// appear in the order in which an install calls them:
//
//   leader    ship -> sender: offer, chunks ...                                    handle_response
//                       |                                                                 ^
//   follower  handle_offer -> admit_offer -> receiver: into the store -> snapshot_stored  |
//               -> begin_restore -> writer_created -> restore_stepped ...                 |
//               -> core_allows_restore -> commit_restore -> restore_committed -> core ----+

#include <algorithm>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include <raftkit/base/detail/fault_class.hpp>
#include <raftkit/base/detail/owned.hpp>
#include <raftkit/node/detail/snapshots/context.hpp>
#include <raftkit/snapshot/jobs/restore_job.hpp>
#include <raftkit/snapshot/receiver.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace detail {

/// The phase of a restore. It is separate from install_phase, because a restore also runs at
/// startup, and because a cancelled restore can outlive its install.
///
///     none -> awaiting_writer -> writing -> committing -> destroying_writer -> none
///                   |               |                            ^
///                   |               +-------- cancelled ---------+
///                   +-> discarding_writer -> none
enum class restore_phase : u8 {
    none,
    awaiting_writer,    // The applier gets a writer from the state machine's restore().
    discarding_writer,  // The restore was cancelled before the writer was created.
    writing,            // The job fills the writer, and then waits for the core's permission.
    committing,         // Waits for the applier to call the writer's commit().
    destroying_writer   // The job's last step destroys the writer.
};

constexpr bool is_valid_transition(restore_phase next, restore_phase now) noexcept {
    using phase = restore_phase;
    switch (next) {
        case phase::none: return now != phase::none && now != phase::committing;
        case phase::awaiting_writer: return now == phase::none;
        case phase::discarding_writer:
        case phase::writing: return now == phase::awaiting_writer;
        case phase::committing: return now == phase::writing;
        case phase::destroying_writer: return now == phase::writing || now == phase::committing;
    }
    return false;
}

/// Receives a leader's snapshot and restores the state machine from it. It also restores the node's
/// own snapshot at startup.
///
/// Invariants:
/// - At most one restore runs at a time.
/// - During an install, the live state changes only after the core has allowed the restore.
template <class Parts>
class snapshot_installer {
    using context = snapshot_context<Parts>;
    using job_t = restore_job<typename context::writer, typename context::store>;

public:
    snapshot_installer(Parts& parts, snapshot_context<Parts>& shared)
        : parts_(parts),
          shared_(shared),
          receiver_(parts.snapshots, shared.install, shared.pins, parts.options.for_snapshots(),
                    parts.self.incarnation, parts.options.heartbeat_interval * 5,
                    parts.options.message_bytes_max, parts.port()),
          quota_slot_(detail::quota_of(parts.policies), bulk_use::receive, parts.port()) {
        receiver_.set_readable_check(detail::capabilities_of(parts.machine).check_snapshot);
        if (auto* const host = parts.options.resources) receiver_.share_windows(host->windows);
    }

    // ---- From the offer to the store ----

    [[gnu::cold]] void handle_offer(const accept_snapshot& offered) {
        // A closing node starts no new install. The leader repeats the offer after the restart.
        const bool too_late = shared_.closing() && offered.meta.id != receiver_.id();
        if (too_late || is_paused_for(offered.meta))
            return parts_.core->accept_failed(offered.meta.id, install_status::busy);
        watches_stable_ = true;
        receiver_.handle_offer(offered, parts_.core->install_floor(), shared_.saves.kept(),
                               parts_.now, shared_.actions);
        if (shared_.install.phase() != install_phase::asking || offered.meta.id != receiver_.id())
            return;
        queued_offer_ = make_owned<accept_snapshot>(
            accept_snapshot{offered.from, offered.term, offered.meta, offered.manifest.share(),
                            offered.leader_first});
    }

    /// Starts to receive the offered snapshot, if the quota of concurrent installs and the conflict
    /// policy allow it. Otherwise rejects the offer. The install must be in phase `asking`.
    void admit_offer(bool save_waits_for_quota) {
        const snapshot_meta& meta = receiver_.offered();
        const snapshot_move transfer{bulk_use::receive, receiver_.leader(), meta.id, 0, meta.bytes};
        const auto reject = [&](const char* why) {
            shared_.progress.waiting(transfer, {errc::busy, 0, why});
            receiver_.reject_offer(shared_.actions);
        };
        // If the quota is exhausted, the node keeps the offer and its place in the queue. Both
        // expire after twice the longest interval between offers.
        queued_until_ = parts_.now + parts_.options.heartbeat_interval * 20;
        if (!quota_slot_.take(parts_.now, queued_until_))
            return reject(snapshot_errors.too_many_installs);
        queued_offer_.reset();
        const install_clash conflict{shared_.saves.saving(), meta.id.at};
        // A local snapshot that is still waiting for the quota is cancelled without asking the
        // conflict policy, because no work is lost.
        const clash_verdict verdict = save_waits_for_quota
                                          ? clash_verdict::cancel_save
                                          : parts_.policies.conflict.decide(conflict);
        if (!shared_.saves.install_began(verdict, shared_.actions)) {
            quota_slot_.give();
            return reject(snapshot_errors.install_waits_for_save);
        }
        shared_.progress.begin(transfer);
        receiver_.start_transfer(parts_.now, shared_.actions);
    }

    void handle_chunk(node_id from, const snapshot_piece& chunk) {
        if (parts_.core->admits(from, chunk.term, chunk.id))
            receiver_.handle_chunk(from, chunk, parts_.now, shared_.actions);
    }

    /// Continues after a step of `job`. Returns false if the job belongs to another object.
    bool try_continue(const operation* job) {
        if (job_ && job == &*job_) {
            restore_stepped();
            return true;
        }
        if (!receiver_.owns(job)) return false;
        parts_.core->install_stepped();
        receiver_.stepped(job, parts_.now, shared_.actions);
        shared_.progress.update(bulk_use::receive, receiver_.bytes_stored());
        return true;
    }

    /// Tells the core that the snapshot is in the store, or that the restore writer has all of it.
    /// The manager calls this after the core's pending effects, so that an offer which the core has
    /// already accepted is handled first. The core ignores a repeated snapshot_filled().
    void report_phase_to_core() {
        if (receiver_.phase() == install_phase::deciding) snapshot_stored();
        if (receiver_.phase() == install_phase::filled)
            parts_.core->snapshot_filled(receiver_.id());
    }

    /// Starts the restore if the core still needs the received snapshot.
    [[gnu::cold]] void snapshot_stored() {
        const snapshot_meta& meta = receiver_.offered();
        if (const snapshot_manifest* stored = receiver_.published()) {
            const duration took = shared_.progress.complete(bulk_use::receive, meta.bytes);
            parts_.notify(snapshot_published{.id = meta.id,
                                             .origin = snapshot_origin::installed,
                                             .bytes = meta.bytes,
                                             .took = took,
                                             .bytes_stored = shared_.stored_bytes(*stored)});
            if (!has_failed_install_) offer_pause_ = {};
            shared_.saves.install_stored(*stored, parts_.now, shared_.actions);
        }
        if (!receiver_.core_decided(parts_.core->snapshot_received(meta), shared_.actions)) return;
        if (!in_place()) return begin_restore(meta);
        // The first chunk of an in-place restore destroys the old state. The core must therefore
        // stop applying and allow the restore before it begins.
        shared_.install.enter(install_phase::gated);
        parts_.core->snapshot_filled(meta.id);
    }

    // ---- From the store to the state machine ----

    /// Takes the writer that the state machine's restore() has returned, and starts the job that
    /// feeds the snapshot to it. If restore() failed or the restore was cancelled, ends the restore
    /// instead.
    [[gnu::cold]] void writer_created(typename context::apply_progress& step_result) {
        const bool wanted = phase_ == restore_phase::awaiting_writer;
        if (wanted && step_result.new_writer) {
            enter(restore_phase::writing);
            job_ = make_owned<job_t>(parts_.snapshots, restoring_.id,
                                     std::move(*step_result.new_writer),
                                     parts_.options.for_snapshots(), parts_.port());
            if (!at_startup_ && receiver_.published() != nullptr) job_->trust_shared_files();
            if (in_place()) job_->verify_first();
            // Longer slices are faster, and delay no request of a single node that is starting.
            const bool is_alone = at_startup_ && parts_.options.resources == nullptr;
            if (detail::capabilities_of(parts_.machine).restores_on_apply_thread) {
                job_->use_apply_thread(is_alone ? 1U << 20 : 64U << 10);
            } else {
                job_->offer_host({parts_.inbox.apply_host(), at_startup_});
            }
            return shared_.run_now(*job_);
        }
        end_restore();
        if (!wanted) return begin_waiting_restore();
        if (!at_startup_) return restore_failed(step_result.restore_failed, {});
        startup_failure_ = step_result.restore_failed;
    }

    /// The core has stopped applying entries, and allows the live state to be changed.
    void core_allows_restore() {
        if (shared_.install.phase() != install_phase::gated) return commit_restore();
        shared_.install.enter(install_phase::overwriting);
        begin_restore(receiver_.offered());
    }

    /// The writer's commit() has replaced the state, and has blocked the applier for `pause`.
    [[gnu::cold]] void restore_committed(duration pause) {
        const snapshot_id id = restoring_.id;
        const u64 bytes = restoring_.bytes;
        enter(restore_phase::destroying_writer);
        machine_lost_ = {};
        shared_.newest_bytes = bytes;
        const duration took = parts_.now - began_;
        shared_.cost.restored(id.at.index, bytes, took);
        if (accepted_) parts_.core->snapshot_restored(*accepted_);
        shared_.saves.applied(id.at.index);
        shared_.progress.complete(bulk_use::restore, bytes);
        parts_.notify(snapshot_restored{id, bytes, took, pause});
        if (!std::exchange(at_startup_, false)) {
            shared_.saves.install_committed();
            receiver_.committed(id);
        }
        shared_.run_now(*job_);  // The last step destroys the writer, and the old state with it.
    }

    /// The state machine has failed before or during the writer's commit(), so the node stops.
    [[gnu::cold]] void commit_failed() {
        enter(restore_phase::destroying_writer);
        shared_.run_now(*job_);
    }

    /// The log is durable up to `stable`, which may complete an install.
    void stable_reached(index_t stable) {
        receiver_.log_reached(stable, shared_.actions);
        if (interrupted_ && !at_startup_ && stable >= interrupted_->at.index)
            shared_.actions.add(order::settle_snapshot{*std::exchange(interrupted_, std::nullopt)});
    }

    /// An install has completed (`installed`) or was aborted.
    void install_ended(bool installed) {
        shared_.progress.end(bulk_use::receive);
        // An install that has superseded this one keeps the quota slot.
        if (!shared_.install.runs()) quota_slot_.give();
        if (installed) shared_.needs_repair_save = has_failed_install_ = false;
        if (installed) offer_pause_ = {};
        shared_.saves.install_ended(installed, parts_.now, shared_.actions);
        // If the log has overtaken the snapshot, no further write may follow to settle it.
        if (!installed) receiver_.log_reached(parts_.core->status().stable, shared_.actions);
    }

    // ---- Rejection and cancellation ----

    /// Makes the core answer the leader's offer of a snapshot that this node has not installed, and
    /// reports any failure to the observer.
    void answer_offer(const order::report_accept_failed& answer) {
        const auto& [id, status, cause] = answer;
        const bool corrupt = status == install_status::corrupt;
        const bool unreadable = status == install_status::restore_failed;
        if (corrupt || unreadable || cause) {
            const error why{corrupt ? errc::corrupt : errc::restore_failed, 0, "receiver"};
            const snapshot_move* tracked = shared_.progress.find(bulk_use::receive);
            snapshot_failed failure{.use = unreadable ? bulk_use::restore : bulk_use::receive,
                                    .at = id.at,
                                    .why = cause ? cause : why,
                                    .peer = receiver_.leader()};
            if (tracked != nullptr && tracked->id == id) {
                failure.bytes = tracked->bytes;
                failure.bytes_total = tracked->bytes_total;
            }
            parts_.notify(failure);
        }
        // A snapshot that this node cannot use is retried once without a pause.
        const bool is_local = unreadable || (cause && cause.code != errc::timed_out);
        if (is_shortage(cause) || (is_local && std::exchange(has_failed_install_, true))) {
            parts_.troubles.install_failure = cause;
            failed_index_ = id.at.index;
            const duration shortest = parts_.options.snapshot_backoff_min;
            const duration longest = std::min(parts_.options.snapshot_backoff_max, seconds(30));
            offer_pause_ = std::max(shortest, std::min(offer_pause_ * 2, longest));
            accept_offers_at_ = parts_.now + offer_pause_;
        }
        if (cause.code == errc::no_space) remove_unrestored_snapshots(id);
        parts_.core->accept_failed(id, status);
    }

    /// Cancels an install that the core no longer needs.
    void cancel_install(snapshot_id id) {
        if (receiver_.cancel(id, parts_.core->status().commit, shared_.actions)) cancel_restore();
    }
    /// Cancels the running install so that the next start can resume it. Does nothing if the
    /// restore writer already has the whole snapshot. The caller must also call cancel_restore().
    void suspend_install() {
        report_phase_to_core();  // A snapshot that has just been published must be recorded.
        if (!shared_.install.runs() || shared_.install.phase() >= install_phase::filled) return;
        receiver_.cancel(receiver_.id(), parts_.core->status().commit, shared_.actions, true);
    }
    void cancel_restore() {
        if (phase_ == restore_phase::awaiting_writer) enter(restore_phase::discarding_writer);
        if (phase_ != restore_phase::writing) return;
        enter(restore_phase::destroying_writer);
        shared_.cancel(*job_);
        // filled() must not be read while a step is running on the work executor.
        if (!job_->running && job_->filled()) shared_.run_now(*job_);
    }

    // ---- Startup ----

    /// Looks in `listing`, the stored snapshots, for an install that was interrupted by a crash or
    /// a shutdown.
    void listed(const std::vector<snapshot_manifest>& listing) {
        // open() may have queued the restore already, but the applier has not run yet.
        if (at_startup_) look_up_schema();
        if (detail::store_capabilities_of(parts_.snapshots).forgets_staged)
            receiver_.assume_staged_data(parts_.now);
        if (listing.empty() || !listing.front().meta.installing) return;
        interrupted_ = listing.front().meta.id;
        watches_stable_ = true;
    }
    void restore_at_startup(const snapshot_meta& snapshot) {
        at_startup_ = true;
        begin_restore(snapshot);
    }
    /// Quarantines the snapshot that failed at startup, so that a leader can send a new one.
    void abandon_startup_restore() {
        at_startup_ = false;
        startup_failure_ = {};
        startup_corruption_.reset();
        if (interrupted_ == restoring_.id) interrupted_.reset();
        shared_.actions.add(order::quarantine_snapshot{restoring_.id});
    }
    /// Returns whether the restore of an interrupted install has failed for lack of space.
    bool resumed_install_lacks_space() const noexcept {
        return startup_failure_.code == errc::no_space && interrupted_ == restoring_.id;
    }
    /// Leaves an interrupted install to the leader's next offer. Its snapshot stays in the store.
    void postpone_resumed_install() noexcept {
        at_startup_ = false;
        interrupted_.reset();
        parts_.troubles.install_failure = std::exchange(startup_failure_, {});
        failed_index_ = restoring_.id.at.index;
    }
    /// Records why a snapshot is quarantined. A peer's request for chunks can reveal corruption
    /// before the restore at startup opens that snapshot, which then fails with `not_found`.
    void on_quarantine(const damage& found) {
        if (at_startup_) skipped_corruption_ = found;
    }
    bool restoring_at_startup() const noexcept { return at_startup_; }
    error startup_failure() const noexcept { return startup_failure_; }
    /// The corruption that caused startup_failure(), if any.
    const std::optional<damage>& startup_corruption() const noexcept { return startup_corruption_; }

    // ---- Timers, events and queries ----

    void advance() {
        receiver_.advance(parts_.now, shared_.actions);
        if (parts_.troubles.install_failure && parts_.core->applied() >= failed_index_ &&
            !parts_.core->status().needs_install)
            parts_.troubles.install_failure = {};
        if (std::exchange(has_resumed_offer_, false) && !shared_.install.runs()) quota_slot_.give();
        if (queued_offer_ && !shared_.install.runs()) resume_queued_offer();
    }
    instant deadline() const noexcept {
        return has_resumed_offer_ ? parts_.now : receiver_.deadline();
    }
    void peer_changed(node_id peer, bool reachable) {
        if (!reachable && queued_offer_ && queued_offer_->from == peer) queued_until_ = parts_.now;
        receiver_.peer_changed(peer, reachable, parts_.now, shared_.actions);
    }
    void reconfigure() noexcept { receiver_.reconfigure(parts_.options.for_snapshots()); }
    /// Reports that the disk is full, so that the partly received snapshot of an aborted install is
    /// deleted. Do not call this for a rejected append, because the log may only be waiting for its
    /// next file.
    void disk_is_full() noexcept { receiver_.space_ran_out(); }
    void release_quota() noexcept { quota_slot_.give(); }

    bool idle() const noexcept {
        // From the phase `restoring` on, the receiver counts as idle. It has no job, and only waits
        // for the core, which may have stopped.
        const bool receives =
            !receiver_.idle() && shared_.install.phase() < install_phase::restoring;
        return !receives && phase_ == restore_phase::none;
    }
    node_id leader() const noexcept { return receiver_.leader(); }
    /// The log position of the snapshot that the most recent restore read.
    log_id restore_position() const noexcept { return restoring_.id.at; }
    /// Why an in-place restore left the state machine unusable. A successful install clears it.
    error machine_lost() const noexcept { return machine_lost_; }
    /// Whether the driver must call stable_reached(). This is false until the first install.
    bool watches_stable() const noexcept { return watches_stable_; }

private:
    // The pause after a failure ends early if the offered snapshot has begun to fit. That does not
    // happen twice in a row, because the restore may need more space than the snapshot.
    bool is_paused_for(const snapshot_meta& offered) noexcept {
        if (parts_.now >= accept_offers_at_) {
            has_ended_early_ &= accept_offers_at_ == instant{};
            return lacked_space_ = false;
        }
        const bool fits = shared_.snapshot_fits()(offered.bytes + offered.bytes / 8);
        if (!std::exchange(lacked_space_, !fits) || !fits || has_ended_early_) return true;
        has_ended_early_ = true;
        accept_offers_at_ = {};
        return false;
    }

    // A snapshot whose restore has failed is kept in case the leader offers it again. It is removed
    // when a different snapshot lacks space. After a failed in-place restore it stays, because the
    // next start restores from it.
    [[gnu::cold]] void remove_unrestored_snapshots(snapshot_id offered) {
        if (machine_lost_ || at_startup_) return;
        const index_t floor = std::max(parts_.core->install_floor(), parts_.core->applied());
        for (const kept_snapshots::entry& each : shared_.saves.kept().entries()) {
            const snapshot_meta& meta = each.manifest.meta;
            if (!meta.installing || meta.id.at.index <= floor || meta.id == offered ||
                each.leaving || shared_.pins.pinned(meta.id))
                continue;
            shared_.saves.leaves(meta.id);
            shared_.actions.add(order::remove_snapshot{meta.id});
        }
    }

    // Uses a free slot at once, instead of leaving it unused until the leader repeats its offer.
    // The next advance() returns the slot if the core no longer wants the snapshot.
    void resume_queued_offer() {
        if (parts_.now >= queued_until_ || shared_.closing()) {
            queued_offer_.reset();
            return quota_slot_.give();
        }
        if (!quota_slot_.take(parts_.now, queued_until_)) return;
        has_resumed_offer_ = true;
        parts_.core->reconsider_offer(std::move(*queued_offer_));
        queued_offer_.reset();
    }

    bool in_place() const noexcept {
        return detail::capabilities_of(parts_.machine).restores_in_place;
    }
    void enter(restore_phase next) noexcept {
        RAFTKIT_ASSERT(is_valid_transition(next, phase_));
        phase_ = next;
    }

    void begin_restore(const snapshot_meta& snapshot) {
        if (phase_ != restore_phase::none) {
            // begin_waiting_restore() tries again when the previous restore has ended.
            RAFTKIT_ASSERT(phase_ == restore_phase::discarding_writer ||
                           phase_ == restore_phase::destroying_writer);
            return;
        }
        enter(restore_phase::awaiting_writer);
        restoring_ = snapshot;
        look_up_schema();
        began_ = parts_.now;
        shared_.progress.begin({bulk_use::restore, {}, snapshot.id, 0, snapshot.bytes});
        parts_.queue.begin_restore(restoring_);
    }
    void look_up_schema() noexcept {
        if (const kept_snapshots::entry* stored = shared_.saves.kept().find(restoring_.id))
            restoring_.schema = stored->manifest.schema;
    }
    void begin_waiting_restore() {
        if (shared_.install.restoring()) begin_restore(receiver_.offered());
    }

    void restore_stepped() {
        job_->running = false;
        if (parts_.core) parts_.core->install_stepped();
        if (job_->done) {
            const error why = job_->status;
            const std::string file = job_->failed_in();
            const bool failed = phase_ == restore_phase::writing;
            RAFTKIT_ASSERT(!failed || why);
            end_restore();
            if (!failed) return begin_waiting_restore();
            return at_startup_ ? startup_restore_failed(why, file) : restore_failed(why, file);
        }
        if (const snapshot_move* tracked = shared_.progress.find(bulk_use::restore))
            shared_.progress.update(bulk_use::restore, tracked->bytes + job_->bytes);
        // The node serves nothing until it has loaded its snapshot, so that job does not yield to
        // the log. A fixed limit that the application has chosen still applies.
        const bool urgent = at_startup_ && detail::adapts_to_log_latency(parts_.policies.throttle);
        if (phase_ == restore_phase::destroying_writer || !job_->filled())
            return urgent ? shared_.run_now(*job_) : shared_.run_throttled(*job_);
        if (at_startup_) return commit_restore();
        receiver_.restore_ended({}, shared_.actions);
        if (in_place()) commit_restore();  // The core allowed an in-place restore before it began.
    }

    void commit_restore() {
        if (phase_ != restore_phase::writing || job_->running || !job_->filled()) return;
        enter(restore_phase::committing);
        accepted_ = parts_.core->accepted();
        RAFTKIT_ASSERT(accepted_ || parts_.core->status().stopped);
        parts_.queue.commit(job_->writer(), restoring_.id.at.index);
    }

    void end_restore() {
        enter(restore_phase::none);
        job_.reset();
        shared_.progress.end(bulk_use::restore);
    }

    // Handles a failed restore of a received snapshot. The leader is notified and offers a snapshot
    // again. If the restore was in place, the state machine is partly overwritten. Until an install
    // succeeds, it cannot apply entries, be captured or serve reads.
    [[gnu::cold]] void restore_failed(error why, const std::string& file) {
        if (in_place()) {
            machine_lost_ = why;
            parts_.queue.mark_machine_lost();
        }
        receiver_.restore_ended(why, shared_.actions, file);
    }

    // Handles a failed restore at startup. A corrupt snapshot is skipped if an older snapshot or
    // the log can rebuild the same state. An error other than corruption makes the start fail,
    // because it may be transient and the snapshot may be intact.
    [[gnu::cold]] void startup_restore_failed(error why, const std::string& file) {
        const snapshot_id failed = restoring_.id;
        parts_.notify(snapshot_failed{bulk_use::restore, failed.at, why});
        // An older snapshot can share a corrupt file with a newer incremental one. It has then been
        // quarantined together with the newer one, and its restore fails with `not_found`.
        const bool quarantined = why.code == errc::not_found && skipped_corruption_;
        if (!is_corrupt(why) && !quarantined) {
            startup_failure_ = why;
            return;
        }
        const damage found = quarantined ? *skipped_corruption_ : damage_in(failed, why, file);
        if (!fall_back_from(failed)) {
            startup_failure_ =
                quarantined ? error{errc::corrupt, 0, found.where, found.offset} : why;
            startup_corruption_ = found;
            return;
        }
        if (interrupted_ == failed) interrupted_.reset();
        if (quarantined) return;
        skipped_corruption_ = found;
        parts_.notify(damage_found{found, damage_verdict::refuse});
        shared_.actions.add(order::quarantine_snapshot{failed});
    }

    // Rebuilds the state from a snapshot older than `failed`, or by replaying the whole log.
    // Returns false if neither is possible.
    [[gnu::cold]] bool fall_back_from(snapshot_id failed) {
        const readable_check why_unreadable =
            detail::capabilities_of(parts_.machine).check_snapshot;
        for (const kept_snapshots::entry& each : shared_.saves.kept().entries()) {
            const snapshot_meta& candidate = each.manifest.meta;
            if (!older(candidate.id, failed) || why_unreadable(each.manifest)) continue;
            if (!parts_.core->restore_instead(&candidate)) continue;
            begin_restore(candidate);
            return true;
        }
        // A replay of the whole log must start with an empty state machine. A durable state machine
        // may already hold state, and a failed in-place restore may have left partial state.
        if (!parts_.started_empty || in_place()) return false;
        if (!parts_.core->restore_instead(nullptr)) return false;
        at_startup_ = false;
        return true;
    }

    Parts& parts_;
    snapshot_context<Parts>& shared_;
    receiver<typename context::store> receiver_;
    typename context::quota_slot quota_slot_;
    owned<accept_snapshot> queued_offer_;  // The offer that waits for a slot of the quota.
    instant queued_until_;
    bool has_resumed_offer_ = false;
    bool watches_stable_ = false;
    // After an install has failed for a local cause, snapshot offers are rejected until
    // this time. Otherwise the node would fetch the snapshot again and again.
    instant accept_offers_at_{};
    duration offer_pause_{};
    bool has_failed_install_ = false, lacked_space_ = false, has_ended_early_ = false;
    index_t failed_index_;  // The index of the snapshot that caused the pause.

    // The current or most recent restore.
    restore_phase phase_ = restore_phase::none;
    snapshot_meta restoring_;
    instant began_{};
    std::optional<accepted_install> accepted_;  // The core's permission to commit.
    owned<job_t> job_;
    error machine_lost_;

    // The restore at startup.
    bool at_startup_ = false;
    error startup_failure_;
    std::optional<damage> startup_corruption_;  // The cause of `startup_failure_`, if corruption.
    std::optional<damage> skipped_corruption_;  // The reason for using an older snapshot.
    // The snapshot of an install that a crash or a shutdown interrupted. The store still marks it
    // as `installing`.
    std::optional<snapshot_id> interrupted_;
};

}  // namespace detail

RAFTKIT_NAMESPACE_END
