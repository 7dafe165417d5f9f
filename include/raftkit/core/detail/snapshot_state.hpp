#pragma once
// Owns the core's knowledge of snapshots (Raft §7): the newest durable one, the restore at startup,
// and the progress of an InstallSnapshot on a follower.
//
//   idle ─▶ fetching ─▶ stored ─▶ filled ─▶ restoring ─▶ resetting ─▶ idle
//                                 └────── no entry is applied ─────┘
//                                           └ no entry is appended ┘
//
// Invariant: no entry is applied while the state machine's state is missing or being replaced,
// because the entry would be lost or would run on the wrong state. A restore begins only when the
// state machine borrows no entries, and cannot be cancelled afterwards.

#include <optional>
#include <utility>

#include <raftkit/core/detail/apply_window.hpp>
#include <raftkit/core/effects.hpp>
#include <raftkit/core/recovered.hpp>
#include <raftkit/core/snapshot_flow.hpp>

RAFTKIT_NAMESPACE_BEGIN
namespace detail {

class snapshot_state {
public:
    using install_step = core::install_step;

    /// Moves the snapshot out of `found`.
    explicit snapshot_state(core::recovered& found) noexcept
        : newest_(std::move(found.snapshot)),
          machine_base_(found.machine_has_base ? found.base.at.index : index_t{}),
          restores_at_start_(newest_.has_value() && !found.restore_skipped) {
        flow_.machine_lost = found.needs_install;
    }

    /// Returns whether the node must neither apply entries nor campaign.
    bool blocks_apply() const noexcept { return restores_at_start_ || flow_.pauses_apply(); }
    /// Returns whether the node must not append entries, because its log may be replaced.
    bool blocks_append() const noexcept { return flow_.past_return(); }
    /// Returns whether the state machine has no state from which the log continues.
    bool needs_install() const noexcept { return flow_.machine_lost; }

    /// Gives up a corrupt state that includes the entries up to `released`.
    void discard_state(index_t released) noexcept {
        flow_.machine_lost = true;
        discarded_at_ = released;
    }
    /// Returns the last entry of the discarded state, or 0. The next state must not be older.
    index_t discarded_at() const noexcept { return discarded_at_; }

    // ---- the state that replaces compacted entries

    const std::optional<snapshot_meta>& newest() const noexcept { return newest_; }
    /// Returns the last entry of the newest durable snapshot, or zeros if there is none.
    log_id newest_at() const noexcept { return newest_ ? newest_->id.at : log_id{}; }
    void on_published(const snapshot_meta& meta) noexcept {
        if (!newest_ || older(newest_->id, meta.id)) newest_ = meta;
    }
    /// Returns the last base of the log that relied on a durable state machine, or 0.
    index_t machine_base() const noexcept { return machine_base_; }
    void set_machine_base(index_t base) noexcept {
        RAFTKIT_ASSERT(!blocks_apply());
        machine_base_ = base;
    }
    bool has_state_to_ship() const noexcept { return newest_ || machine_base_; }

    // ---- the restore of newest() at startup

    bool restores_at_start() const noexcept { return restores_at_start_; }
    void finish_start() noexcept {
        RAFTKIT_ASSERT(restores_at_start_);
        restores_at_start_ = false;
    }
    /// Replaces a corrupt snapshot with an older one.
    void start_from(const snapshot_meta& fallback) noexcept {
        RAFTKIT_ASSERT(restores_at_start_);
        newest_ = fallback;
    }
    /// Gives up the restore in favour of replaying the entire log.
    void start_from_log() noexcept {
        finish_start();
        newest_.reset();
    }
    /// Gives up the restore, and waits for a snapshot from the leader.
    void start_without_state() noexcept {
        start_from_log();
        flow_.machine_lost = true;
    }

    // ---- InstallSnapshot

    const core::snapshot_flow& install() const noexcept { return flow_; }
    /// Counts a unit of work, which shows the leader that the install makes progress.
    void count_step() noexcept { ++flow_.steps; }

    /// Keeps an offer until the term of its leader is durable. The chunks that follow it are lost.
    void defer_offer(accept_snapshot&& offer) noexcept {
        offer.credit = 0;
        deferred_offer_ = std::move(offer);
    }
    bool has_deferred_offer() const noexcept { return deferred_offer_.has_value(); }
    accept_snapshot take_deferred_offer() noexcept {
        RAFTKIT_ASSERT(has_deferred_offer());
        return *std::exchange(deferred_offer_, std::nullopt);
    }

    /// Returns false if the snapshot `id` is already stored, or a restore is imminent or running.
    bool may_fetch(snapshot_id id) const noexcept {
        if (restores_at_start_) return false;
        return flow_.step < (flow_.is(id) ? install_step::stored : install_step::filled);
    }
    /// Records an accepted offer. The receiver chooses among several, and on_stored() names it.
    void begin_fetch(const snapshot_meta& meta, node_id from) noexcept {
        RAFTKIT_ASSERT(may_fetch(meta.id));
        flow_.from = from;
        if (flow_.step != install_step::idle) return;
        flow_.meta = meta;
        flow_.step = install_step::fetching;
    }
    /// Records that a fetched snapshot is durable. Returns false if another one is further along.
    bool on_stored(const snapshot_meta& meta) noexcept {
        if (flow_.step > install_step::fetching || restores_at_start_) return false;
        flow_.meta = meta;
        flow_.step = install_step::stored;
        return true;
    }
    /// Records that the new state is staged. Returns false if `id` is not the stored snapshot.
    bool on_filled(snapshot_id id) noexcept {
        if (!flow_.is(id) || flow_.step != install_step::stored) return false;
        flow_.step = install_step::filled;
        return true;
    }
    bool may_restore(const apply_window& window) const noexcept {
        return flow_.step == install_step::filled && window.is_drained();
    }
    void begin_restore(const apply_window& window) noexcept {
        RAFTKIT_ASSERT(may_restore(window));
        flow_.step = install_step::restoring;
    }
    /// Returns the snapshot that may replace the state machine's state now, or null.
    const snapshot_meta* restoring() const noexcept {
        if (restores_at_start_) return &*newest_;
        return flow_.step == install_step::restoring ? &flow_.meta : nullptr;
    }
    /// Records that the state is replaced. `log_reset` is the batch that resets the log, or 0.
    void finish_restore(ticket log_reset) noexcept {
        RAFTKIT_ASSERT(flow_.step == install_step::restoring);
        newest_ = flow_.meta;
        flow_.machine_lost = false;
        if (!log_reset) return flow_.close();
        flow_.step = install_step::resetting;
        flow_.reset_ticket = log_reset;
    }
    /// Completes the install if the reset of the log is among the durable batches.
    void on_persisted(ticket upto) noexcept {
        if (flow_.step == install_step::resetting && flow_.reset_ticket <= upto) flow_.close();
    }

    void cancel_install() noexcept {
        RAFTKIT_ASSERT(!flow_.past_return());
        flow_.close();
    }
    /// A restore can fail only if it overwrites the state in place, so its failure loses the state.
    void fail_install() noexcept {
        RAFTKIT_ASSERT(flow_.step != install_step::resetting);
        flow_.machine_lost |= flow_.step == install_step::restoring;
        flow_.close();
    }

private:
    core::snapshot_flow flow_;
    std::optional<accept_snapshot> deferred_offer_;
    std::optional<snapshot_meta> newest_;
    index_t machine_base_, discarded_at_;
    bool restores_at_start_;  // Implies that `newest_` has a value.
};

}  // namespace detail
RAFTKIT_NAMESPACE_END
