#pragma once
// A node's life: open, the phases until it serves, close. Included by driver.hpp alone.
//
//   open():  lock, recover, list, reconcile -> bootstrap record durable -> the core starts
//            -> restoring -> replaying -> serving
//   close(): hand over, last snapshot -> operations end -> queue drained -> storage and transport
//            closed -> stopped

#include <raftkit/base/detail/few.hpp>
#include <raftkit/base/detail/owned.hpp>
#include <raftkit/io/clock.hpp>
#include <raftkit/node/driver.hpp>

RAFTKIT_NAMESPACE_BEGIN

template <class Parts>
result<void> driver<Parts>::open() {
    if (parts_.clocks.monotonic != nullptr) phase_since_ = parts_.now = parts_.clocks.monotonic();
    if (bootstrap_failed_) return bootstrap_failed_;
    if (detail::takes_keys(parts_.machine) && parts_.clocks.unix_ns == nullptr)
        return error{errc::invalid_option, 0, "once: no clock"};
    if (!may_return && parts_.options.first_start == start_rule::returns)
        return error{errc::invalid_option, 0, "first_start: `returns` needs"};
    if (!gathered_) {
        if (const error why = look()) return why;
    }
    detail::on_disk found = std::move(*gathered_);
    gathered_.reset();
    if (const error why = superseded(found.log.peers)) return why;
    begin_behind_import(found);
    overwritten_.stored(found.log.highest_level);
    result<core::recovered> plan = startup_.plan(found);
    if (!plan) return plan.why();
    introduce_program();
    if (const error why =
            level_.refuses(plan->members.empty() ? plan->base.members : plan->members.back()))
        return why;
    if (const error why = plan->snapshot ? level_.refuses(plan->snapshot->members) : error{})
        return why;
    restore_first_ = detail::restored_first(*plan);
    recovered_ = std::move(*plan);

    if (result<void> bound = bind_executors(); !bound) return bound.why();
    snapshots_ = detail::make_owned<snapshots_type>(parts_);
    background_.archive.open();
    listing_ = std::move(found.listing);  // handed on at the first poll, which says what time it is
    parts_.announce_frames();
    if (result<void> opened = parts_.transport.open(parts_.self, parts_.port()); !opened)
        return opened.why();
    transport_open_ = true;

    if (is_blank(*recovered_) || begins_behind_import_) begin_anew();
    flush_disk();  // reports how large the log is
    if (fatal_) return fatal_;
    if (!parts_.core && opening_durable_) start_core();
    return {};
}

template <class Parts>
result<void> driver<Parts>::bind_executors() {
    auto& rules = parts_.policies;
    if constexpr (bindable_executor<bare<decltype((rules.apply_on))>>)
        rules.apply_on.bind(parts_.port());
    if constexpr (bindable_executor<bare<decltype((rules.work_on))>>)
        rules.work_on.bind(parts_.port());
    apply_.of = this;
    apply_.finish = [](operation& self, error, byte_span) noexcept {
        apply_job& job = static_cast<apply_job&>(self);
        Parts& parts = job.of->parts_;
        job.more = parts.queue.step_taken(parts.clocks.monotonic, parts.options.apply_slice);
        parts.port().post(applied{parts.queue.applied(), {}});
    };
    return {};
}

// What is recovered is durable: the core may speak.
template <class Parts>
void driver<Parts>::start_core() noexcept {
    const u64 seed = parts_.options.seed != 0 ? parts_.options.seed : os_random();
    parts_.core.emplace(parts_.self, parts_.options.for_core(), std::move(*recovered_), seed);
    recovered_.reset();
    programs_changed();
    if (parts_.clocks.monotonic != nullptr) parts_.now = parts_.clocks.monotonic();
    const core::status& now = parts_.core->status();
    serve_at_ = now.commit;
    parts_.queue.starts_at(now.applied);
    snapshots_->starts_at(now.applied);
    requests_.applied(now.applied, parts_.ender());
    if (restore_first_) {
        restoring_to_ = restore_first_->id.at.index;
        recovery_.bytes_total = restore_first_->bytes;
        enter(node_phase::restoring);
        serve_at_ = std::max(serve_at_, restoring_to_);
        snapshots_->restore_at_open(*restore_first_);
        restore_first_.reset();
    } else {
        enter(node_phase::replaying);
    }
}

template <class Parts>
void driver<Parts>::enter(node_phase next) noexcept {
    if (parts_.phase == next) return;
    const node_phase before = std::exchange(parts_.phase, next);
    const bool serves = next == node_phase::serving && !parts_.closing;
    if (snapshots_) snapshots_->serving(serves);
    if (serves) background_.log_scrub.every(parts_.options.snapshot_scrub_interval);
    report_phase(before);
    publish();
}

template <class Parts>
void driver<Parts>::advance_phase() noexcept {
    if (fatal_) return;
    note_recovery();
    if (snapshots_->machine_lost()) return enter(node_phase::failed);
    if (parts_.phase == node_phase::failed) {  // another install has succeeded
        serve_at_ = std::max(serve_at_, parts_.core->status().commit);
        enter(node_phase::replaying);
    }
    if (parts_.core->status().needs_install) return enter(node_phase::needs_install);
    if (parts_.phase == node_phase::needs_install) {
        serve_at_ = std::max(serve_at_, parts_.core->status().commit);
        enter(node_phase::replaying);
    }
    if (parts_.phase == node_phase::restoring) {
        if (const error why = snapshots_->open_failure()) {
            if (!snapshots_->open_damage()) return fail(why);
            if (const error refused = restore_nothing()) return fail(refused);
            restoring_to_ = {};
            return enter(node_phase::needs_install);
        }
        if (snapshots_->restoring_at_open()) return;
        restoring_to_ = {};
        enter(node_phase::replaying);
        snapshots_->stable_reached(parts_.core->status().stable);
    }
    const core::status& now = parts_.core->status();
    if (parts_.phase == node_phase::replaying && now.applied >= serve_at_ && !now.fenced) {
        enter(node_phase::serving);
        requests_.serving(parts_.ender());
    }
}

// A failed write or sync of the log, or of apply: no further acknowledgement, and the node goes
// (known bug 46 ff.).
template <class Parts>
void driver<Parts>::fail(error why) noexcept {
    if (fatal_) return;
    fatal_ = why;
    stop_core(why);
    pending_.end_all(errc::io, "node: stopped by a failure", parts_.ender());
    end_requests(errc::stopped);
    enter(node_phase::failed);
    close(parts_.now);
}

// Whoever acts as leader hears that it ended.
template <class Parts>
void driver<Parts>::stop_core(error why) noexcept {
    if (!parts_.core || parts_.core->status().stopped) return;
    const bool led = parts_.core->leads();
    parts_.core->stop(why);
    if (led) parts_.notify(role_changed{role_kind::follower, parts_.core->status().term, {}});
}

// A witness leads when it alone is left with the last entries: until a majority has them, which its
// first own entry tells. Who led before may be closing: another one is preferred, for a heartbeat.
template <class Parts>
void driver<Parts>::hand_on() noexcept {
    const core::status& now = parts_.core->status();
    if (!now.serving_reads || parts_.closing) {
        hand_on_until_ = never;
        return;
    }
    hand_on_until_ = earliest(hand_on_until_, parts_.now + parts_.options.heartbeat_interval);
    node_id to;
    for (u32 i = 0; i < now.peer_count; ++i) {
        const core::peer_status& each = now.peers[i];
        const bool has_all = each.role == member_role::voter && each.match == now.last;
        if (has_all && each.id != led_before_) to = each.id;
    }
    if (to || parts_.now >= hand_on_until_) (void)parts_.core->transfer_to(to);  // or one runs
}

// ---- closing ----

template <class Parts>
void driver<Parts>::close(instant deadline) noexcept {
    if (parts_.closing) {
        close_at_ = earliest(close_at_, deadline);
        background_.close(close_at_);
        return;
    }
    parts_.closing = true;
    close_at_ = deadline;
    const bool saves = parts_.options.close_timeout.ns > 0 && !fatal_;
    const instant until =
        saves ? earliest(deadline, parts_.now + parts_.options.close_timeout) : parts_.now;
    background_.close(until);
    if (snapshots_ && parts_.core) snapshots_->close(until);
    if (parts_.core && !fatal_ && parts_.core->leads() && deadline > parts_.now) {
        handing_over_ = bool(parts_.core->transfer_to({}));
        const duration patience = std::min(parts_.options.election_timeout_min, hand_over_max);
        hand_over_until_ = earliest(deadline, parts_.now + patience);
    }
}

template <class Parts>
void driver<Parts>::advance_close() noexcept {
    if (handing_over_) {
        const bool over =
            !parts_.core->leads() || parts_.core->status().transfer_target == node_id{};
        if (!over && parts_.now < hand_over_until_) return;
        handing_over_ = false;
    }
    if (snapshots_ && !snapshots_->idle()) {
        const bool saving = snapshots_->saves().phase() != save_phase::idle;
        // A running save gets its time; transfers and installs do not: they are resumed elsewhere.
        const bool late = parts_.now >= close_at_;
        // Once for the transfers, and once more for a save that their end let begin.
        if (late ? !jobs_cancelled_late_ : !saving && !jobs_cancelled_) {
            jobs_cancelled_ = true;
            jobs_cancelled_late_ = late;
            snapshots_->cancel_all();
        }
        if (!snapshots_->idle()) return;
    }
    if (apply_.running || more_to_apply_ || !background_.idle()) return;
    finish_close();
}

template <class Parts>
void driver<Parts>::finish_close() noexcept {
    if (snapshots_) snapshots_->give_back();
    pending_.end_all(errc::stopped, "node: closed", parts_.ender());
    end_requests(errc::stopped);
    stop_core(fatal_);
    // What was handed to the machine is applied; whoever still waits hears the end.
    while (parts_.queue.has_work()) (void)parts_.queue.step(nullptr, {});
    parts_.queue.end_reads({errc::stopped, 0, "node: closed"});
    shut_down();
    enter(node_phase::stopped);
    parts_.notify(raftkit::stopped{fatal_});
    publish();
}

template <class Parts>
void driver<Parts>::shut_down() noexcept {
    if (std::exchange(transport_open_, false)) parts_.transport.close();
    if (std::exchange(parts_.storage_open, false)) parts_.storage.close();
}

RAFTKIT_NAMESPACE_END
