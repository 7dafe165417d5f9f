#pragma once
// Owns the objects in snapshots/, and handles the events that concern more than one of them. The
// rest of the node calls `shipper`, `installer` and `scheduler` directly for all other events. The
// manager also executes the orders (snapshot/actions.hpp) that the coordinator, the sender and the
// receiver issue.
//
//   snapshot_manager --+-- snapshot_scheduler   consults the policies
//                      +-- snapshot_saver       captures and writes snapshots
//                      +-- snapshot_shipper     sends snapshots; owns the sender
//                      +-- store_keeper         queues calls to the store; verifies its contents
//                      +-- snapshot_installer   receives and restores snapshots; owns the receiver
//
// These objects share a snapshot_context and never call the manager. Only the event loop may call
// any of them.
//
// Invariant: when advance() returns, no order is left to execute.

#include <algorithm>
#include <optional>
#include <type_traits>
#include <utility>
#include <vector>

#include <raftkit/base/detail/dispatch.hpp>
#include <raftkit/base/detail/errors/checkpoint.hpp>
#include <raftkit/node/detail/snapshots/install.hpp>
#include <raftkit/node/detail/snapshots/none.hpp>
#include <raftkit/node/detail/snapshots/save.hpp>
#include <raftkit/node/detail/snapshots/scheduler.hpp>
#include <raftkit/node/detail/snapshots/store_keeper.hpp>
#include <raftkit/node/status.hpp>
#include <raftkit/snapshot/jobs/store_queue.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace detail {

template <class Parts>
class snapshot_manager {
public:
    explicit snapshot_manager(Parts& parts)
        : parts_(parts),
          shared_(parts),
          saver_(parts, shared_),
          shipper(parts, shared_),
          installer(parts, shared_),
          scheduler(parts, shared_, shipper),
          store_(parts, shared_, scheduler) {}

    // ---- Startup ----

    /// Receives the list of the snapshots that are in the store at startup, newest first.
    void take_listing(const std::vector<snapshot_manifest>& listing) {
        shared_.saves.listed(listing, parts_.now);
        installer.listed(listing);
        shared_.needs_repair_save |= parts_.has_unverified_files;
        if (!listing.empty()) shared_.newest_bytes = listing.front().meta.bytes;
    }
    /// Starts to restore the state machine from `snapshot`, before any entry is applied. The
    /// restore has succeeded when installer.restoring_at_startup() is false, and has failed when
    /// installer.startup_failure() is set.
    void restore_at_startup(const snapshot_meta& snapshot) {
        installer.restore_at_startup(snapshot);
        execute_actions();
    }
    /// Clears the startup failure and quarantines the corrupt snapshot. The node then needs a
    /// snapshot from the leader.
    void abandon_startup_restore() {
        installer.abandon_startup_restore();
        execute_actions();
    }
    /// Enables or disables the saving of snapshots and the periodic verification (scrubbing) of
    /// stored ones.
    void set_serving(bool on) {
        if (scheduler.serving() == on) return;
        scheduler.set_serving(on);
        store_.schedule_scrubs();
    }

    // ---- Shutdown ----

    /// Stops sending snapshots to peers and verifying stored snapshots. A final snapshot may still
    /// be saved until `deadline`.
    void close(instant deadline) {
        store_.look_for_deleted_files();  // The final snapshot then replaces them.
        shared_.close_at = deadline;
        shared_.saves.close(deadline, shared_.actions);
        shipper.cancel_all();
        store_.stop_scrubbing();
        scheduler.on_close();
        execute_actions();
    }
    /// Cancels all work that can be cancelled, so that idle() soon becomes true.
    void cancel_all() {
        shipper.cancel_all();
        saver_.cancel_merge();
        installer.suspend_install();
        saver_.cancel_save();
        installer.cancel_restore();
        execute_actions();
    }
    /// Whether no job is running or waiting to run.
    bool idle() const noexcept {
        return saver_.idle() && shipper.idle() && installer.idle() && store_.idle() &&
               shared_.idle();
    }
    /// Releases this node's share of the process-wide quota of concurrent snapshot work, for which
    /// other Raft groups may be waiting, and its share of their disk. The node has stopped.
    void release_quota() noexcept {
        scheduler.reserve().withdraw();
        saver_.release_quota();
        installer.release_quota();
    }

    // ---- Client requests ----

    void request_snapshot(snapshot_ticket& request) { store_.request_snapshot(request); }
    void scrub_now() noexcept { store_.scrub_now(); }
    /// Completes the requests that their clients have cancelled.
    void finish_cancelled_requests() { shared_.saves.advance(parts_.now, shared_.actions); }
    /// Fails the snapshot requests for which the state machine has not been captured yet.
    void fail_waiting_requests(error why) { shared_.saves.give_up(why, shared_.actions); }
    /// Applies changed node options.
    void reconfigure() {
        shared_.saves.reconfigure(parts_.options.for_snapshots());
        shared_.pins.set_idle(parts_.options.snapshot_lease);
        shipper.reconfigure();
        installer.reconfigure();
        store_.schedule_scrubs();
    }

    // ---- The core and the peers ----

    /// Executes a request of the consensus core to send, receive or restore a snapshot, or to
    /// cancel a transfer.
    void execute_effect(snapshot_effect& what) {
        dispatch(what,
                 overloaded{
                     [this](const ship_snapshot& needed) { shipper.ship(needed); },
                     [this](const cancel_ship& ended) { shipper.cancel_transfer(ended.to); },
                     [this](const accept_snapshot& offered) { installer.handle_offer(offered); },
                     [this](const cancel_accept& ended) { installer.cancel_install(ended.id); },
                     [this](const restore_snapshot&) { installer.core_allows_restore(); },
                 });
    }
    void peer_changed(node_id peer, bool reachable) {
        shipper.peer_changed(peer, reachable);
        installer.peer_changed(peer, reachable);
    }

    // ---- Jobs, the applier and the log ----

    /// Passes a completed job step to the owner of the job.
    void job_stepped(const snapshot_step& step) {
        --shared_.running_steps;
        stalls_at_ = never;
        if (saver_.record_progress(step.job)) scheduler.recheck_late_save();
        if (saver_.try_continue(step.job) || installer.try_continue(step.job) ||
            shipper.try_continue(step.job) || store_.try_continue(step.job))
            return;
        shared_.release_destroy_job(step.job);
    }
    /// Takes the results of a step of the applier, before the driver clears them.
    void applier_stepped(typename snapshot_context<Parts>::apply_progress& step_result) {
        scheduler.applied(step_result);
        // The coordinator must learn of a running replace_state() before captured() is called. A
        // snapshot that the replacement has cancelled is then retried only after the replacement
        // has ended.
        shared_.saves.replacing(step_result.replacing, parts_.now, shared_.actions);
        shared_.destroy_later({}, std::move(step_result.gone));
        saver_.keep_delta_base(step_result, installer.restore_position().index);
        if (step_result.captured) saver_.captured(step_result);
        if (step_result.restoring) installer.writer_created(step_result);
        if (step_result.committed) installer.restore_committed(step_result.commit_took);
        if (step_result.commit_failed) installer.commit_failed();
    }
    /// Reports that more of the log has been archived, and may therefore be compacted.
    void log_archived() noexcept { shared_.actions.next.compact.ask(); }

    // ---- The event loop ----

    /// Runs the timers and executes all pending actions, as a part of the housekeeping.
    void advance() {
        while (work_job* job = shared_.throttled.take_due(parts_.now)) shared_.run_now(*job);
        store_.prune_quarantine();
        saver_.advance();
        shared_.saves.advance(parts_.now, shared_.actions);
        shipper.advance();
        installer.advance();
        if (shared_.saves.kept().holds_some()) scheduler.remove_old_snapshots(true);
        store_.advance();
        scheduler.advance();
        if (scheduler.reserve().take_measurement_request()) store_.call(store_call::measure);
        execute_actions();
        if (!shared_.needs_repair_save) parts_.corruption.on_save_repaired();
        if (parts_.options.resources != nullptr) release_quota_if_stalled();
    }
    /// The time by which advance() must be called again.
    instant deadline() const noexcept {
        instant next = earliest(shared_.throttled.deadline(), shared_.saves.deadline());
        next = std::min({next, saver_.deadline(), shipper.deadline(), installer.deadline()});
        if (stalls_at_ > parts_.now) next = earliest(next, stalls_at_);
        next = earliest(next, store_.deadline());
        return scheduler.serving() ? earliest(next, scheduler.deadline()) : next;
    }

    // ---- Status ----

    const coordinator& saves() const noexcept { return shared_.saves; }
    bool capture_is_queued() const noexcept { return saver_.capture_is_queued(); }
    bool installing() const noexcept { return shared_.install.runs(); }
    /// Returns true if the removal of an older snapshot waits for a renewal or for a transfer.
    bool will_release_files() const noexcept {
        return saves().is_renewing() || shared_.is_older_pinned();
    }
    bool saves_or_restores() const noexcept {
        return installing() || shared_.install.stored() || shared_.saves.replacing() ||
               shared_.saves.phase() != save_phase::idle;
    }
    /// Describes the most important work in progress: a restore, else a transfer, else a save.
    snapshot_activity activity() const noexcept {
        snapshot_activity current;
        const snapshot_move* work = shared_.progress.find(bulk_use::restore);
        if (work != nullptr || shared_.install.stored()) {
            current.phase = snapshot_phase::restoring;
        } else if (installing()) {
            current.phase = snapshot_phase::receiving;
            work = shared_.progress.find(bulk_use::receive);
        } else if (shared_.saves.phase() != save_phase::idle) {
            current.phase =
                saver_.waits_for_quota() ? snapshot_phase::waiting : snapshot_phase::saving;
            work = shared_.progress.find(bulk_use::save);
        }
        if (work != nullptr) {
            current.id = work->id;
            current.bytes = work->bytes;
            current.bytes_total = work->bytes_total;
        }
        if (installing()) current.source = installer.leader();
        return current;
    }

private:
    using store_call = store_request::kind;

    // Keeps a hosted group whose state machine or store hangs from blocking the host's other
    // groups. Its work continues without the quota. Waiting for a peer does not count as a stall,
    // because further transfers would make a slow network even slower.
    void release_quota_if_stalled() noexcept {
        const bool is_queued = saver_.waits_for_quota();
        const bool captures = shared_.saves.phase() == save_phase::capturing && !is_queued;
        if (shared_.running_steps == 0 && !captures && !shared_.install.stored()) {
            stalls_at_ = never;
        } else if (stalls_at_ == never) {
            stalls_at_ = parts_.now + parts_.options.heartbeat_interval * 20;
        } else if (parts_.now >= stalls_at_) {
            if (!is_queued) saver_.release_quota();
            if (installing()) installer.release_quota();
            shipper.release_quota();
        }
    }

    // ---- Executing the orders of the coordinator, the sender and the receiver ----

    void execute_actions() {
        snapshot_actions& actions = shared_.actions;
        installer.report_phase_to_core();
        std::size_t at = 0;
        do {
            // A handler may append orders, so the current one is moved out of the vector first.
            for (; at < actions.orders.size(); ++at) execute_order(std::move(actions.orders[at]));
        } while (make_deferred_calls());
        shipper.send_messages();
        RAFTKIT_ASSERT(at == actions.orders.size());
        actions.clear();
    }

    // An order type without a handler is a compile error.
    void execute_order(snapshot_order next) {
        next.visit(overloaded{
            [this](order::run_job& it) { shared_.run_throttled(*it.job); },
            [this](order::expedite_job& it) { shared_.throttled.expedite(it.job); },
            [this](order::capture&) { saver_.capture(); },
            [this](order::cancel_save&) { saver_.cancel_save(); },
            [this](order::remove_snapshot& it) { store_.remove(it.id); },
            [this](order::settle_snapshot& it) { store_.call(store_call::settle, it.id); },
            [this](order::quarantine_snapshot& it) { quarantine_snapshot(it); },
            [this](order::forget_staged&) { store_.call(store_call::forget); },
            [this](order::report_accept_failed& it) { report_failed_install(it); },
            [this](order::report_ship_ended& it) { report_failed_transfer(it); },
            [this](order::finish_ticket& it) { finish_request(*it.ticket, it.status); },
            [this](order::save_failed& it) { report_failed_save(it.why, it.cause); },
        });
    }

    // Makes the calls that were deferred until the queued orders had been executed. Returns false
    // if there were none.
    bool make_deferred_calls() {
        const bool offered = shared_.install.phase() == install_phase::asking;
        if (!shared_.actions.next.any() && !offered) return false;
        const snapshot_actions::calls due = std::exchange(shared_.actions.next, {});
        if (due.install_ended) installer.install_ended(due.installed);
        if (offered) installer.admit_offer(saver_.waits_for_quota());
        scheduler.decide(due);
        if (due.resume_transfers) shipper.resume_transfers();
        return true;
    }

    void finish_request(snapshot_ticket& request, error status) {
        const bool opens = request.what == operation::kind::open_snapshot && request.id.at.index;
        if (!status && request.what != operation::kind::open_snapshot)
            scheduler.on_requested_save();
        if (status || !opens) return parts_.complete(request, status);
        // Store calls run in order, so the requested snapshot is opened before the retention policy
        // can remove it.
        store_.call({store_call::open, request.id, {}, &request});
    }

    // The leader's snapshot may be larger than this node's reserve, and fit only in the space of
    // the log. In a host, the shared log decides which groups shrink.
    void report_failed_install(const order::report_accept_failed& failure) {
        installer.answer_offer(failure);
        if (failure.why.code == errc::no_space) scheduler.snapshot_lacks_space();
        if (failure.why.code == errc::no_space && parts_.options.resources == nullptr)
            scheduler.log_over_budget();
    }

    void quarantine_snapshot(order::quarantine_snapshot& what) {
        if (what.found) installer.on_quarantine(*what.found);
        store_.call({store_call::quarantine, what.id, {}, nullptr, std::move(what.found)});
    }

    void report_failed_transfer(const order::report_ship_ended& ended) {
        shipper.transfer_failed(ended.to, ended.id, ended.why);
        if (ended.why == errc::not_found) store_.look_for_deleted_files();
    }

    void report_failed_save(error why, const char* cause) {
        if (why.code == errc::no_space) installer.disk_is_full();
        if (why.code == errc::no_space) scheduler.snapshot_lacks_space();
        saver_.report_failure(why, cause);
        if (!is_corrupt_state_file(why)) return;
        shared_.needs_repair_save = true;
        parts_.corruption.on_save_failed(why);
    }

    Parts& parts_;
    snapshot_context<Parts> shared_;
    snapshot_saver<Parts> saver_;
    instant stalls_at_ = never;  // When the pending work counts as stalled.

public:
    snapshot_shipper<Parts> shipper;
    snapshot_installer<Parts> installer;
    snapshot_scheduler<Parts> scheduler;

private:
    store_keeper<Parts> store_;
};

/// The snapshot manager for a node with these components.
template <class Parts>
using snapshots_of = std::conditional_t<keeping_store<typename Parts::store_type>,
                                        snapshot_manager<Parts>, null_snapshot_manager<Parts>>;

}  // namespace detail

RAFTKIT_NAMESPACE_END
