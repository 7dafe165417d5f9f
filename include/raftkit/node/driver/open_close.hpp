#pragma once
// The order in which the driver starts and stops a node's objects.
//
//   open():   read the disk ─▶ plan the start ─▶ open the transport ─▶ make the bootstrap records
//             durable ─▶ start the core ─▶ restore, replay and serve in poll()
//   close():  transfer leadership, take a last snapshot ─▶ fail waiting operations ─▶ drain the
//             applier ─▶ close the transport and the storage

#include <raftkit/io/clock.hpp>
#include <raftkit/node/driver.hpp>
#include <raftkit/node/group_resources.hpp>

RAFTKIT_NAMESPACE_BEGIN

template <class Parts>
result<void> driver<Parts>::open() {
    if (parts_.clocks.monotonic != nullptr) parts_.now = parts_.clocks.monotonic();
    recovery_.start_timing();
    if (const error why = bootstrap_.import_error()) return why;
    if (detail::capabilities_of(parts_.machine).takes_request_ids &&
        parts_.clocks.unix_ns == nullptr)
        return error{errc::invalid_option, 0, detail::request_errors.no_clock};
    if (!messages_.conflicts.can_rejoin && parts_.options.first_start == start_rule::returns)
        return error{errc::invalid_option, 0, detail::option_errors.returns_unsupported};
    if (const error why = bootstrap_.read_disk()) return why;
    const error superseded = detail::check_superseded(bootstrap_.log().peers, parts_.self.self);
    if (superseded && !parts_.options.resume_superseded) return superseded;
    if (const error why = owner_record_.check_owner(parts_.machine, bootstrap_.log())) return why;
    duties_.set_stored_level(bootstrap_.log().highest_level);
    result<std::vector<snapshot_manifest>> listing = bootstrap_.recover();
    if (!listing) return listing.why();

    // The ids of requests must differ between restarts and between members. Mixing in the time
    // varies a fixed seed across restarts. Several members may have the same seed and time, so
    // `per_node` also mixes in the node's identity.
    const u64 seed = parts_.options.seed;
    prng random(seed != 0 ? seed ^ static_cast<u64>(parts_.now.ns) : os_random());
    requests_.reads.outgoing.set_first_number(random.next());
    parts_.troubles.has_diverged = detail::is_diverged(parts_.options, bootstrap_.state().peers);
    peers_.introduce(parts_.machine, random);
    prng per_node(random.next() ^ parts_.self.incarnation ^ parts_.self.self.value);
    apply_.open(parts_.policies.apply_on);
    requests_.idempotent.start(per_node, apply_.stays_on_loop());

    const core::recovered& start = bootstrap_.state();
    const configuration& latest = start.members.empty() ? start.base.members : start.members.back();
    if (const error why = duties_.check_supported(latest)) return why;
    if (const error why =
            start.snapshot ? duties_.check_supported(start.snapshot->members) : error{})
        return why;

    if (const error why = owner_record_.take_over()) return why;

    auto& policies = parts_.policies;
    if constexpr (bindable_executor<bare<decltype((policies.apply_on))>>)
        policies.apply_on.bind(parts_.port());
    if constexpr (bindable_executor<bare<decltype((policies.work_on))>>)
        policies.work_on.bind(parts_.port());
    snapshots_ = detail::make_owned<typename types::snapshots>(parts_);
    background_.archive.open();
    bootstrap_.listing = std::move(*listing);
    detail::transport_adapter::set_frame_limits(parts_.transport, parts_.options);
    if (result<void> opened = parts_.transport.open(parts_.self, parts_.port()); !opened)
        return opened.why();
    parts_.transport_open = true;

    const auto writes = bootstrap_.initial_writes();
    log_.reserve_bootstrap_tickets(std::max(writes[0].id, writes[1].id));
    for (const persist_batch& batch : writes) {
        if (batch.id) on_persisted(parts_.storage.persist(batch));
    }
    flush_disk();  // Also reports the size of the log.
    if (parts_.failure) return parts_.failure;
    if (!parts_.core && log_.bootstrap_is_durable()) start_core();
    return {};
}

// Completes the startup steps that need the current time. A node without node_clocks::monotonic
// first learns the time from poll().
template <class Parts>
void driver<Parts>::on_first_poll() noexcept {
    if (parts_.clocks.monotonic == nullptr) recovery_.start_timing();
    snapshots_->take_listing(*bootstrap_.listing);
    bootstrap_.listing.reset();
}

template <class Parts>
void driver<Parts>::start_core() noexcept {
    RAFTKIT_ASSERT(!parts_.core && log_.bootstrap_is_durable());
    const std::optional<snapshot_meta> to_restore = detail::snapshot_to_restore(bootstrap_.state());
    const u64 seed = parts_.options.seed != 0 ? parts_.options.seed : os_random();
    hosting::group_resources* const shared = parts_.options.resources;
    parts_.core.emplace(parts_.self, parts_.options.for_core(), bootstrap_.take_state(), seed,
                        shared != nullptr ? &shared->blocks : nullptr);
    peers_.share_with_core();
    messages_.start();
    if (parts_.clocks.monotonic != nullptr) {
        parts_.now = parts_.clocks.monotonic();
        take_pace();
    }
    const index_t applied = parts_.core->status().applied;
    parts_.queue.starts_at(applied);
    if (const detail::storage_hooks hooks = detail::storage_hooks_of(parts_.machine); hooks.machine)
        monitor_ = detail::make_owned<detail::storage_monitor<Parts>>(parts_, hooks);
    if (to_restore || parts_.core->status().needs_install) parts_.queue.await_state();
    // A position that is not in the log comes from another cluster, and must not skip commands.
    // A restore cancels the skip, but a corrupt snapshot may lead to a replay of the whole log.
    const log_id stored = detail::stored_position_of(parts_.machine);
    if (stored.index > applied && stored.index <= parts_.core->status().last &&
        parts_.core->term_at(stored.index) == stored.term)
        parts_.queue.skip_up_to(stored.index);
    if (const std::string& path = options_.initial().replay_marker; !path.empty()) {
        parts_.queue.mark_replay(detail::make_owned<detail::replay_marker>(
            path, parts_.core->status().last, shared != nullptr ? 16U : 1024U,
            shared != nullptr ? shared->replay : nullptr, parts_.self.group));
    }
    parts_.listeners.set_recovered({parts_.core->status().last, parts_.core->status().last_term});
    status_.set_recovered(parts_.core->status().last);
    snapshots_->scheduler.set_initial_applied(applied);
    requests_.waiting.applied(applied, parts_.completer());
    recovery_.start(to_restore, [this](node_phase next) { enter(next); });
}

template <class Parts>
void driver<Parts>::advance_phase() noexcept {
    if (parts_.failure) return;
    const error why = recovery_.advance(corruption_, status_.leader_heard_at(),
                                        [this](node_phase next) { enter(next); });
    if (why) fail(why);
}

template <class Parts>
void driver<Parts>::enter(node_phase next) noexcept {
    if (parts_.phase == next) return;
    const node_phase before = std::exchange(parts_.phase, next);
    const bool serving = next == node_phase::serving && !parts_.closing;
    if (snapshots_) snapshots_->set_serving(serving);
    if (serving) background_.log_scrub.every(parts_.options.snapshot_scrub_interval);
    recovery_.report_phase_change(before);
    publish();
    if (next == node_phase::serving) requests_.waiting.serving(parts_.completer());
}

// Stops the node after a fatal error, such as a failed write, fsync or apply. The node must not
// acknowledge anything afterwards.
template <class Parts>
void driver<Parts>::fail(error why) noexcept {
    if (parts_.failure) return;
    parts_.failure = why;
    stop_core();
    requests_.fail_proposals(errc::io, detail::node_errors.failed);
    requests_.fail_waiting();
    enter(node_phase::failed);
    close(parts_.now);
}

// Stops the core. If the node was the leader, the observer is notified that it is now a follower,
// because the application may still be acting as the leader. The core may have stopped itself
// already, after a failed read of the log.
template <class Parts>
void driver<Parts>::stop_core() noexcept {
    if (!parts_.core || std::exchange(has_stopped_core_, true)) return;
    const bool led = parts_.leads();
    parts_.core->stop(parts_.failure);
    if (led) notify_(role_changed{role_kind::follower, parts_.core->status().term, {}});
}

template <class Parts>
void driver<Parts>::close(instant deadline) noexcept {
    is_published_ = false;
    parts_.housekeeping.on_change();
    // A `close_timeout` that was reconfigured since the last poll() applies to this shutdown.
    if (parts_.core && !parts_.failure) apply_new_options();
    const instant close_at = shutdown_.limit_to(deadline);
    if (std::exchange(parts_.closing, true)) return background_.close(close_at);
    const instant until = shutdown_.last_snapshot_deadline();
    parts_.queue.ask_storage(detail::storage_keeper::close);
    background_.close(until);
    if (parts_.core) snapshots_->close(until);
    shutdown_.transfer_leadership();
}

template <class Parts>
void driver<Parts>::advance_close() noexcept {
    if (!shutdown_.advance(snapshots_.get()) || !background_.idle()) return apply_.cancel_drain();
    if (apply_.stays_on_loop() && !apply_.is_idle()) return;
    if (snapshots_) snapshots_->release_quota();
    requests_.fail_proposals(errc::stopped, detail::node_errors.closed);
    requests_.fail_waiting();
    stop_core();
    // The stopped core releases no more entries, so only completions and reads remain afterwards.
    if (!apply_.drain()) return;
    drain_applier();
    parts_.queue.fail_waiting_reads({errc::stopped, 0, detail::node_errors.closed});
    report_to_host();
    shut_down();
    enter(node_phase::stopped);
    notify_(raftkit::stopped{parts_.failure});
    publish();
}

template <class Parts>
void driver<Parts>::shut_down() noexcept {
    if (std::exchange(parts_.transport_open, false)) parts_.transport.close();
    if (std::exchange(parts_.storage_open, false)) parts_.storage.close();
}

RAFTKIT_NAMESPACE_END
