#pragma once
// The node's event loop. The driver passes events to the consensus core and the core's effects to
// the components. It decides the order of this work, and stops the node after a fatal error. The
// objects in detail/ own the state.
//
//   poll():  events, messages, requests ─▶ core ─▶ effects: send, apply, write ─▶ completions
//                       ▲                                                             │
//                       └──────────── repeated for up to eight rounds ────────────────┘
//
// Each data member of the driver refers only to members that are declared before it. Unless a
// comment says otherwise, only the thread that calls poll() may use the driver.

#include <raftkit/base/detail/dispatch.hpp>
#include <raftkit/node/detail/background.hpp>
#include <raftkit/node/detail/driver/apply_scheduler.hpp>
#include <raftkit/node/detail/driver/limitations.hpp>
#include <raftkit/node/detail/driver/log_writer.hpp>
#include <raftkit/node/detail/driver/option_updates.hpp>
#include <raftkit/node/detail/driver/recovery_tracker.hpp>
#include <raftkit/node/detail/driver/shutdown_sequence.hpp>
#include <raftkit/node/detail/driver/status_reporter.hpp>
#include <raftkit/node/detail/driver/storage_monitor.hpp>
#include <raftkit/node/detail/leader/leader_duties.hpp>
#include <raftkit/node/detail/peers/message_router.hpp>
#include <raftkit/node/detail/peers/peer_capabilities.hpp>
#include <raftkit/node/detail/requests/log_admission.hpp>
#include <raftkit/node/detail/requests/request_router.hpp>
#include <raftkit/node/detail/snapshots.hpp>
#include <raftkit/node/detail/startup/bootstrap.hpp>
#include <raftkit/node/detail/startup/state_owner.hpp>

RAFTKIT_NAMESPACE_BEGIN

template <class Parts>
class driver {
public:
    explicit driver(Parts& parts) : parts_(parts) {}
    driver(driver&&) = delete;
    ~driver() { apply_.join(); }

    /// Handles everything that is due at `now`, and returns when to call again at the latest.
    instant poll(instant now) noexcept {
        prefetch_if_cold(now);
        (void)parts_.inbox.take_wake();
        status_.set_polling_thread(detail::this_thread());
        parts_.now = std::max(parts_.now, now);
        is_published_ = false;
        if (stopped()) {
            (void)requests_.begin_submitted();  // A stopped node rejects new requests.
            drain_applier();
            return never;
        }
        apply_.begin_poll();
        if (bootstrap_.listing) on_first_poll();

        // Give the core the current time before it handles the queued messages. A follower promises
        // not to vote for a while after it hears from the leader, and leader leases rely on that
        // period starting no earlier. The core checks its timers only after those messages.
        if (parts_.core) parts_.core->date(parts_.now);
        event_budget_ = parts_.options.events_per_poll;
        if constexpr (need::transport_drain<typename types::transport>) {
            typename detail::message_router<types>::sink sink{&messages_};
            if (parts_.transport_open) parts_.transport.drain(sink);
        }
        if (parts_.inbox.take_nudge()) apply_cancellations_and_options();
        peers_.excuse_pauses();
        if (parts_.core) parts_.core->advance(parts_.now);
        (void)take_input();
        take_storage_requests();
        if (parts_.now >= apply_.next_read_timeout()) parts_.queue.expire_reads(parts_.now);

        more_work_ = true;
        for (u32 round = 0; more_work_ && round < rounds_max; ++round) run_round(round == 0);
        if (log_.flush_is_deferred()) {
            on_persisted(log_.run_deferred_flush());
            more_work_ = true;
        }

        requests_.complete_expired();
        flush_transport();
        if (log_.tick()) flush_disk();
        if (parts_.closing) advance_close();
        if (stopped()) parts_.listeners.report_stop(parts_.failure);
        report_to_host();
        status_.report_commit();
        finish_housekeeping();
        const instant next = deadline();
        status_.expect_poll_by(next);
        return next;
    }

    instant deadline() const noexcept {
        if (stopped()) return never;
        if (more_work_ || next_event_ < events_.size() || apply_.is_due()) return parts_.now;
        if (parts_.core && parts_.core->has_effects()) return parts_.now;
        return std::min({requests_.deadline(), apply_.next_read_timeout(), log_.deadline(),
                         shutdown_.deadline(), messages_.rivals.deadline(),
                         has_monitor() ? monitor_->deadline() : never,
                         parts_.core ? parts_.core->deadline() : never,
                         parts_.housekeeping.was_skipped()
                             ? std::max(parts_.now, parts_.housekeeping.deadline())
                             : next_housekeeping_task()});
    }

    void propose(byte_span command, operation& request) noexcept {
        is_published_ = false;
        request.what = operation::kind::propose;
        ++parts_.operations;
        requests_.proposals.propose_bytes(command, request);
    }
    void replace_state(auto& snapshot, operation& request) noexcept {
        is_published_ = false;
        parts_.housekeeping.on_change();
        request.what = operation::kind::propose;  // It completes like a proposal.
        ++parts_.operations;
        const error why = requests_.proposals.validate_replacement(request, snapshot.manifest());
        why ? parts_.complete(request, why) : background_.replacer.begin(snapshot, request);
    }
    /// Validates `next`, and queues it to replace the options in the next poll(). Thread-safe.
    result<void> reconfigure(const node_options& next) noexcept {
        const auto validate = [this](const node_options& options) {
            return parts_.check_options(options);
        };
        const result<void> queued = options_.submit(next, validate);
        if (queued) parts_.inbox.nudge();
        return queued;
    }

    /// Thread-safe. The status is exact on the polling thread. Other threads get a copy, which a
    /// busy node refreshes at least every 10 ms.
    node_status status() const noexcept {
        return status_.on_polling_thread() ? describe() : status_.published();
    }
    void publish() noexcept {
        status_.publish(describe());
        const u64 failures = log_.take_prepare_failures();
        if (failures == 0) return;
        const error why = log_.prepare_error();
        if (snapshots_ && (!why || why.code == errc::no_space))
            snapshots_->installer.disk_is_full();
        if (why) notify_(node_space::prepare_cause{why});
        notify_(prepare_failed{failures});
    }
    /// Publishes the status before the event loop sleeps, unless the last poll() has just done so
    /// or has left it to the next housekeeping.
    void publish_before_sleep() noexcept {
        if (!std::exchange(is_published_, false) && !parts_.housekeeping.was_skipped()) publish();
    }
    void release_thread() noexcept { status_.set_polling_thread(nullptr); }
    /// Sets the function that runs before poll() blocks on the disk.
    void before_wait(void (*callback)(void*) noexcept, void* context) noexcept {
        log_.before_blocking(callback, context);
    }

    result<bool> bootstrap_from(auto& snapshot) { return bootstrap_.import_snapshot(snapshot); }
    result<bool> bootstrap_if_new(auto& opens) { return bootstrap_.import_snapshot_if_new(opens); }
    const damage* found() const noexcept { return corruption_.last(); }
    bool stopped() const noexcept { return parts_.phase == node_phase::stopped; }

    // open(), close() and shut_down() are defined in driver/open_close.hpp.
    result<void> open();
    void close(instant deadline) noexcept;
    /// Closes the transport and the storage at once, without completing any operation.
    void shut_down() noexcept;

    // The background tasks in detail/background.hpp call the remaining public functions.
    const coordinator& saves() const noexcept { return snapshots_->saves(); }
    pending& proposals() noexcept { return requests_.proposals.in_flight(); }
    result<log_id> propose_part(byte_span chunk) noexcept {
        return requests_.proposals.append_state_chunk(chunk);
    }
    void flush_disk() noexcept { on_persisted(log_.flush()); }
    void log_archived() noexcept { snapshots_->log_archived(); }
    /// Handles corruption that was found in the log of a running node. The state machine has
    /// already applied the corrupt entries, so the repair replaces them with a snapshot.
    void log_damaged(const damage& found) {
        // A shared log deletes the corrupt file, so only the state machine still has that data.
        constexpr bool must_save = need::storage_take_damage<typename types::storage> &&
                                   keeping_store<typename types::store>;
        const bool repair =
            found.part == damaged_part::log && (corruption_.wants_repair(found) || must_save);
        notify_(damage_found{found, repair ? damage_verdict::repair : damage_verdict::refuse});
        if (repair) snapshots_->scheduler.log_corrupt_upto(found.last);
    }

private:
    static constexpr u32 rounds_max = 8;
    static constexpr duration long_step = milliseconds(5);

    struct types {
        using storage = typename Parts::storage_type;
        using transport = typename Parts::transport_type;
        using machine = typename Parts::machine_type;
        using store = typename Parts::store_type;
        using policies = typename Parts::policies_type;
        using notify = detail::notifier<policies>;
        using applier = raftkit::applier<machine>;
        using scheduler = detail::apply_scheduler<applier, need::transport_shared<transport>>;
        using snapshots = detail::snapshots_of<Parts>;
        using admission = detail::log_admission<storage, snapshots>;
        using peers = detail::peer_capabilities<transport>;
        using replacer = state_replacer<Parts>;
        using levels = detail::level_keeper<notify>;
        using duties = detail::leader_duties<types>;
        using requests = detail::request_router<types>;
        using status = detail::status_reporter<notify>;
    };

    static constexpr operation::finish_fn attempt_finish() noexcept {
        using idempotent = decltype(requests_.idempotent);
        return idempotent::attempt_finish();
    }

    bool has_monitor() const noexcept {
        return durable_machine<typename types::machine> && monitor_;
    }

    // A host polls an idle group about once a second, when the group has left the CPU's caches.
    // Prefetching lets the cache misses overlap, which poll() would otherwise take one by one.
    void prefetch_if_cold([[maybe_unused]] instant now) const noexcept {
        if constexpr (need::transport_shared<typename types::transport>) {
            if (now - parts_.now < milliseconds(500)) return;
            const auto prefetch = [](const void* begin, const void* end) {
                for (const auto* at = static_cast<const char*>(begin); at < end; at += 64)
                    __builtin_prefetch(at, 0, 2);
            };
            prefetch(&parts_, &parts_ + 1);
            // The members outside these ranges are large, and an idle poll reads little of them.
            prefetch(&log_, &status_);
            prefetch(&shutdown_, this + 1);
        }
    }

    // ---- one round ----

    void run_round(bool first) noexcept {
        if (const error why = messages_.rivals.stop_cause()) fail(why);
        if (parts_.core) messages_.advance();
        requests_.resume_change();
        if (parts_.core) requests_.reads.flush(first);
        more_work_ = parts_.core && run_effects();
        // A follower acknowledges entries before it applies any, because its leader is waiting.
        if (more_work_ && !parts_.leads()) (void)run_effects();
        if (parts_.core) requests_.overload.update();
        if (std::exchange(parts_.must_publish_status, false)) publish();
        if (step_applier()) {
            on_apply_progress();
            more_work_ = true;
        }
        if (parts_.core) {
            if (has_monitor()) monitor_->advance(*snapshots_);
            advance_phase();
            advance_housekeeping();
            requests_.idempotent.advance();
            more_work_ |= parts_.core->has_effects();
        }
        // Callbacks may have submitted requests, and jobs that ran inline have posted events.
        parts_.refresh_time();
        more_work_ |= take_input();
        if (more_work_ || !log_.flush_is_deferred()) return;
        on_persisted(log_.run_deferred_flush());
        more_work_ = parts_.core && parts_.core->has_effects();
        more_work_ |= take_input();
    }

    void advance_housekeeping() noexcept {
        const bool is_steady = parts_.phase == node_phase::serving && !parts_.closing &&
                               parts_.core->unapplied_entries() != 0 && !parts_.space.is_short() &&
                               !parts_.space.lacks_space();
        if (!parts_.housekeeping.begin_round(parts_.now, parts_.appended_bytes, is_steady)) return;
        snapshots_->advance();
        if (const error why = parts_.corruption.advance()) fail(why);
        background_.advance(*this);
        duties_.advance();
        messages_.expected.advance();
    }
    void finish_housekeeping() noexcept {
        if (!parts_.housekeeping.end_iteration(!parts_.core || parts_.closing)) return;
        owner_record_.follow(messages_.histories.own().evidence.history);
        duties_.update_troubles();
        if constexpr (types::peers::has_extensions) {
            if (parts_.transport_open) peers_.announce(duties_);
        }
        is_published_ = status_.publish_is_due();
        if (is_published_) publish();
        parts_.housekeeping.on_done(parts_.now, parts_.appended_bytes, next_housekeeping_task(),
                                    parts_.options.heartbeat_interval);
    }
    instant next_housekeeping_task() const noexcept {
        return std::min({duties_.deadline(), background_.deadline(),
                         parts_.core ? snapshots_->deadline() : never});
    }

    // Returns true if a step ran on this thread. Every capture on this thread is announced, because
    // the duration of a first capture, or of one of a grown state, cannot be predicted.
    bool step_applier() noexcept {
        const bool may_block = snapshots_ && snapshots_->capture_is_queued() &&
                               apply_.stays_on_loop() && !parts_.closing;
        status_.set_snapshot_work(snapshots_ && snapshots_->saves_or_restores());
        if (may_block) peers_.announce_capture(true);
        const bool ran = apply_.template step<attempt_finish()>(parts_.policies.apply_on);
        if (!may_block) return ran;
        peers_.announce_capture(false);
        if (const auto& progress = parts_.queue.progress(); progress.captured) {
            parts_.pauses().add_own(parts_.self.self, parts_.now, progress.capture_took,
                                    parts_.options.for_core());
        }
        return ran;
    }

    // Handles queued events until the event budget of this poll() is used up, and then starts newly
    // submitted requests. Returns true if it handled any event or request.
    bool take_input() noexcept {
        const u32 budget = event_budget_;
        for (;;) {
            if (next_event_ == events_.size()) {
                events_.clear();
                next_event_ = 0;
                if (!parts_.inbox.drain(events_)) break;
            }
            for (; next_event_ < events_.size() && event_budget_ > 0; --event_budget_)
                handle_event(events_[next_event_++]);
            if (event_budget_ == 0) break;
        }
        return requests_.begin_submitted() || event_budget_ != budget;
    }

    void handle_event(event& next) noexcept {
        if (std::holds_alternative<loaded>(next) || std::holds_alternative<snapshot_step>(next))
            parts_.housekeeping.on_change();
        detail::dispatch(
            next,
            detail::overloaded{
                [this](const persisted& done) { on_persisted(done); },
                [this](loaded& read) { on_loaded(read); },
                [this](const received& arrived) { messages_.on_message(arrived.mail); },
                [this](const received_bulk& arrived) { messages_.on_bulk_message(arrived.mail); },
                [this](peer_state peer) { messages_.on_peer_state(peer); },
                [this](const applied&) {
                    apply_.on_step_completed();
                    on_apply_progress();
                    requests_.on_step_completed();
                },
                [this](const snapshot_step& step) {
                    if (!background_.stepped(step.job, *this) && snapshots_)
                        snapshots_->job_stepped(step);
                }});
    }

    // Completes cancelled requests, and applies options from reconfigure(). Other threads signal
    // both by setting a flag and waking the node, without posting an event.
    void apply_cancellations_and_options() noexcept {
        parts_.housekeeping.on_change();
        requests_.complete_cancelled();
        apply_new_options();
    }
    void apply_new_options() noexcept {
        if (!options_.take(parts_.options)) return;
        if (parts_.core) (void)parts_.core->reconfigure(parts_.options.for_core());
        if (snapshots_) snapshots_->reconfigure();
        if (!parts_.closing) background_.log_scrub.every(parts_.options.snapshot_scrub_interval);
        detail::storage_adapter::limit_batches(parts_.storage, parts_.options.persist_batches_max);
        if (parts_.transport_open)
            detail::transport_adapter::set_frame_limits(parts_.transport, parts_.options);
    }

    // ---- hosted groups ----

    // A log that many groups share asks them to shrink it, and reports corruption that it found.
    void take_storage_requests() noexcept {
        if constexpr (need::storage_wants_compaction<typename types::storage>) {
            if (parts_.core && parts_.storage_open && parts_.storage.wants_compaction())
                snapshots_->scheduler.log_over_budget();
        }
        if constexpr (need::storage_take_damage<typename types::storage>) {
            if (!parts_.core || !parts_.storage_open) return;
            const auto found = parts_.storage.take_damage();
            if (!found) return;
            log_damaged(*found);
            // No snapshot can replace uncommitted entries. As the leader, this node could neither
            // send nor commit them, so it stops and leaves the repair to its next start.
            if (found->last > parts_.core->status().commit)
                fail({errc::corrupt, 0, found->where, found->first.value});
        }
    }

    // Frees the memory that this group no longer needs, and tells a shared transport whether it may
    // send or answer heartbeats in this node's name. A leader with pending operations is not idle,
    // because some of them are retried on each heartbeat instead of having a timer.
    void report_to_host() noexcept {
        if constexpr (need::transport_shared<typename types::transport>) {
            if (!parts_.core || !parts_.transport_open) return;
            auto& transport = parts_.transport;
            const bool may_idle =
                transport.allows_idle() && !parts_.closing && parts_.operations == 0;
            transport.report(parts_.core->update_idle(
                may_idle, [&transport](node_id peer) { return bool(transport.reaches(peer)); }));
            parts_.core->release_memory();
        }
    }

    // ---- the core's effects ----

    // Executes the core's pending effects, and returns true if there were any. Messages are sent
    // before the log is written, because an fsync on this thread would delay them.
    bool run_effects() noexcept {
        admission_.begin_batch();
        if (!parts_.core->has_effects()) return false;
        if (parts_.core->is_resigning()) parts_.succession.on_leader_removed();
        if (const auto begun = parts_.succession.take_event()) notify_(*begun);
        effects& todo = parts_.core->take_effects();
        const bool rare = (todo.has & effects::rarely) != 0;
        if (rare && todo.rare.members) {
            // The node must not store or apply anything after a configuration it does not support.
            if (const error why = duties_.check_supported(parts_.core->members()))
                return fail(why), true;
            messages_.expected.announce(*todo.rare.members);
        }
        // The result of a failed write may also have released messages that waited for earlier
        // ones.
        if ((todo.has & effects::sending) != 0 && !parts_.failure) {
            for (const envelope& each : todo.send) parts_.transport.send(each);
        }
        flush_transport();
        if (todo.has & effects::applying) {
            for (const run_view& entries : todo.apply)
                requests_.proposals.pass_to_applier(entries, parts_.queue);
        }
        if (todo.has & effects::reading) {
            for (const read_ready& ready : todo.reads) requests_.reads.on_read_ready(ready);
            flush_transport();  // The ReadIndex replies must not wait for the disk.
        }
        if (todo.has & effects::persisting) write_log(todo.persist);
        log_.load_and_compact(todo);
        const bool uses_disk = rare || (todo.has & (effects::persisting | effects::loading)) != 0;
        if (uses_disk && !log_.try_defer_flush()) flush_disk();
        if (rare) run_rare_effects(todo);
        return true;
    }

    void flush_transport() noexcept {
        if constexpr (need::transport_flush<typename types::transport>) {
            if (parts_.transport_open) parts_.transport.flush();
        }
    }

    void write_log(persist_batch batch) noexcept {
        parts_.housekeeping.on_replication();
        batch.id = log_.to_storage_ticket(batch.id);
        if (batch.peers != nullptr) {
            messages_.expected.update(*batch.peers, parts_.core->members());
            messages_.conflicts.before_write(batch);
        }
        if (!parts_.leads()) {  // Only a follower overwrites entries.
            for (const run_view& run : batch.append)
                proposals().stored(run.first, run.term, run.last());
        }
        on_persisted(log_.write(batch));
    }

    void run_rare_effects(effects& todo) noexcept {
        parts_.housekeeping.on_change();
        for (snapshot_effect& each : todo.rare.snapshots) snapshots_->execute_effect(each);
        if (todo.rare.transfer) {
            shutdown_.on_transfer_completed();
            if (operation* request = requests_.waiting.take_transfer())
                parts_.complete(*request, *todo.rare.transfer);
        }
        if (todo.rare.members) duties_.on_configuration_change();
        if (!todo.rare.role) return;
        const role_change now = *todo.rare.role;
        const bool leads = now.role == role_kind::leader;
        if (!leads) snapshots_->shipper.leadership_lost();
        if (!leads && parts_.options.on_leadership_lost == lost_leadership::unknown_now)
            requests_.fail_proposals(errc::not_leader, detail::node_errors.leadership_lost);
        requests_.fail_if_removed();
        parts_.succession.on_role_change(now);
        duties_.on_role_change(now);
        notify_(role_changed{now.role, now.term, now.leader, duties_.take_step_down_reason()});
        publish();
    }

    // ---- completions from the storage and the applier ----

    void on_persisted(const std::optional<persisted>& done) noexcept {
        if (!done) return;
        parts_.housekeeping.on_replication();
        const bool was_bootstrapping = !log_.bootstrap_is_durable();
        log_.record(*done);
        if (was_bootstrapping && log_.bootstrap_is_durable()) start_core();
        if (const ticket upto = log_.to_core_ticket(done->upto); upto && parts_.core) {
            parts_.core->persisted(upto);
            if (snapshots_->installer.watches_stable())
                snapshots_->installer.stable_reached(parts_.core->status().stable);
        }
        messages_.conflicts.on_durable(done->upto);
        if (done->status) fail(done->status);
    }

    void on_loaded(loaded& read) noexcept {
        if (!background_.loaded(read) && parts_.core)
            parts_.core->loaded(read.id, read.status, read.entries);
        read.entries.clear();
        if (read.status.code == errc::corrupt || read.status.code == errc::io)
            background_.log_scrub.at_once();
        // The core stops if it cannot read entries that it has to apply, or that are uncommitted.
        if (read.status && parts_.core && parts_.core->status().stopped) fail(read.status);
    }

    void on_apply_progress() noexcept {
        auto& progress = parts_.queue.progress();
        const bool is_timed = progress.first && parts_.core && parts_.clocks.monotonic != nullptr;
        const bool is_long = is_timed && progress.took >= long_step;
        if (is_timed) take_pace();
        if (progress.first) {
            parts_.housekeeping.on_replication();
            if (parts_.core) parts_.core->applied(progress.applied);
            notify_(apply_batch{progress.first, progress.applied, progress.took});
        }
        const bool has_new_members =
            progress.first && parts_.core && parts_.core->members().index >= progress.first;
        if (has_new_members || progress.timer.due != parts_.timer.due || progress.captured ||
            progress.committed || !progress.digests.empty())
            parts_.housekeeping.on_change();
        parts_.timer = progress.timer;
        if (has_monitor()) monitor_->on_step(corruption_);
        const bool installed = progress.committed;
        if (installed) {
            requests_.proposals.on_snapshot_installed(
                {parts_.queue.applied(), snapshots_->installer.restore_position().term});
            background_.divergence_check.replaced();
        }
        background_.divergence_check.met(progress.digests);
        if constexpr (digesting_machine<typename types::machine>) {
            if (installed && !snapshots_->installer.restoring_at_startup())
                duties_.on_state_replaced(snapshots_->installer.restore_position().index);
            duties_.on_state_replaced(progress.replaced);
            for (const state_digest& each : progress.digests) duties_.on_digest(each);
        }
        if (progress.first || progress.captured || progress.restoring || installed ||
            progress.commit_failed || progress.has_flushed)
            snapshots_->applier_stepped(progress);
        if (installed && snapshots_->installer.watches_stable())
            snapshots_->installer.stable_reached(parts_.core->status().stable);
        const error failed = progress.failed;
        parts_.queue.clear_progress();
        requests_.on_applied();
        if (failed) fail(failed);
        if (!is_long || failed) return;
        // Timeouts complete now, before the next step can delay them again.
        parts_.now = parts_.read_clock();
        parts_.core->date(parts_.now);
        requests_.complete_expired();
        requests_.idempotent.on_long_step(progress.took);
        // A follower that learned of a commit only after the leader had applied it would block its
        // event loop next, and each costly command would stall the cluster twice.
        if (apply_.stays_on_loop()) parts_.core->expedite_all_commits(parts_.now + minutes(1));
    }

    void take_pace() noexcept {
        const detail::apply_pace& pace = parts_.queue.pace();
        parts_.apply_cost = pace.cost();
        parts_.batch_cost = pace.batch_cost();
        if (!parts_.leads()) parts_.core->limit_follower_apply(pace.window_entries());
    }

    void drain_applier() noexcept {
        while (parts_.queue.has_work())
            (void)parts_.queue.template step<attempt_finish()>(nullptr, {});
    }

    node_status describe() const noexcept {
        node_status status = parts_.core ? node_status(parts_.core->status()) : node_status();
        // Without its stored term, a resumed directory would be logged as new.
        if (!parts_.core) status.term = bootstrap_.stored_term();
        status_.describe_node(status);
        status.limitations = detail::declared_limitations<decltype(Parts::transport)>(
            parts_.storage, parts_.snapshots);
        recovery_.describe(status);
        status_.describe_snapshots(status, snapshots_.get(), bootstrap_.listing);
        background_.divergence_check.describe(status);
        peers_.describe(status);
        duties_.describe(status);
        messages_.describe(status);
        requests_.overload.describe(status);
        status_.describe_readiness(status);
        return status;
    }

    // The following functions start and stop the node, and are defined in driver/open_close.hpp.
    void on_first_poll() noexcept;
    void start_core() noexcept;
    void enter(node_phase next) noexcept;
    void advance_phase() noexcept;
    void fail(error why) noexcept;
    void stop_core() noexcept;
    void advance_close() noexcept;

    Parts& parts_;
    typename types::notify notify_{parts_.policies, parts_.feed};
    detail::option_updates options_{parts_.options};
    detail::corruption_handler<typename types::policies> corruption_{parts_.policies, notify_};
    detail::bootstrap<Parts> bootstrap_{parts_, corruption_};
    detail::log_writer<typename types::storage, typename types::policies> log_{
        parts_, parts_.storage, parts_.policies};
    typename types::scheduler apply_{parts_, parts_.queue};
    typename types::peers peers_{parts_, parts_.transport};
    typename types::status status_{parts_, parts_.queue.is_applying(), notify_};
    detail::shutdown_sequence shutdown_{parts_};
    detail::owned<typename types::snapshots> snapshots_;  // Created once the identity is known.
    detail::background<Parts> background_{parts_};
    detail::recovery_tracker<typename types::snapshots, typename types::notify> recovery_{
        parts_, snapshots_, notify_};
    typename types::admission admission_{parts_, parts_.storage, snapshots_};
    typename types::duties duties_{
        detail::duty_context<types>{parts_, peers_.own(), peers_.others(), parts_.storage,
                                    snapshots_, admission_, background_.replacer, notify_}};
    typename types::requests requests_{parts_, parts_.machine, parts_.queue, apply_, admission_,
                                       peers_, duties_,        snapshots_,   notify_};
    detail::message_router<types> messages_{
        parts_,     parts_.transport, options_.initial(), peers_, status_, snapshots_,
        admission_, duties_,          requests_,          notify_};

    detail::state_owner_record owner_record_;
    detail::owned<detail::storage_monitor<Parts>> monitor_;  // Null without storage hooks.
    detail::lean_vector<event> events_;
    std::size_t next_event_ = 0;
    u32 event_budget_ = 0;
    bool is_published_ = false;  // poll() has published the status, and no call has changed it.
    bool has_stopped_core_ = false;
    bool more_work_ = false;  // True if poll() must run another round.
};

RAFTKIT_NAMESPACE_END

#include <raftkit/node/driver/open_close.hpp>
