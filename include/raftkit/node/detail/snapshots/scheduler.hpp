#pragma once
// Consults the trigger, compaction and retention policies, which decide when a snapshot is saved,
// where the log begins, and which snapshots are kept.
//
// The log of a state machine with `cuts_log_at_durable_index` is compacted without a snapshot,
// because the state machine's own files replace the discarded entries. The trigger then only sets
// marks, which are log positions that the policies treat as snapshots (../apply/durable_marks.hpp).
//
// Invariant: every compaction passes through clamp_keep_from(), so no policy can discard an entry
// that is needed for recovery.

#include <algorithm>
#include <utility>

#include <raftkit/node/detail/apply/durable_marks.hpp>
#include <raftkit/node/detail/snapshots/deferred_decisions.hpp>
#include <raftkit/node/detail/snapshots/full_followers.hpp>
#include <raftkit/node/detail/snapshots/policy_inputs.hpp>
#include <raftkit/node/detail/snapshots/reserve.hpp>
#include <raftkit/node/detail/snapshots/ship.hpp>
#include <raftkit/policy/compaction/combine.hpp>
#include <raftkit/policy/compaction/keep.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace detail {

template <class Parts>
class snapshot_scheduler {
    using decision = deferred_decisions::kind;

public:
    snapshot_scheduler(Parts& parts, snapshot_context<Parts>& shared,
                       const snapshot_shipper<Parts>& shipper) noexcept
        : parts_(parts), shared_(shared), shipper_(shipper) {}

    // ---- Events ----

    /// Records that a durable state machine already holds the state up to `applied` at startup.
    /// That state can be saved in a snapshot, and the log can be compacted up to it.
    void set_initial_applied(index_t applied) noexcept {
        if (!detail::capabilities_of(parts_.machine).is_durable) return;
        shared_.saves.applied(applied);
        last_command_ = applied;
        (void)marks_.machine_synced(applied);
    }
    void set_serving(bool on) {
        serving_ = on;
        serving_since_ = parts_.now;
        shared_.saves.serving(on);
        if (on) reconsider_log();
        if (on && uses_marks()) set_mark();
    }
    void on_close() noexcept { pending_.defer(decision::trigger); }
    bool serving() const noexcept { return serving_; }
    snapshot_reserve<Parts>& reserve() noexcept { return reserve_; }
    void describe(node_status& into) const noexcept { reserve_.describe(into); }

    /// Records the result of a step of the applier.
    void applied(const typename snapshot_context<Parts>::apply_progress& step_result) {
        if (step_result.first) {
            shared_.cost.applied(step_result.first, step_result.applied, step_result.bytes,
                                 step_result.took);
            shared_.saves.applied(step_result.applied);
        }
        if (detail::capabilities_of(parts_.machine).is_durable) {
            last_command_ = step_result.last_command;
            if (marks_.machine_synced(step_result.synced)) pending_.defer(decision::compaction);
        }
        if (step_result.first || replaced_at_ < step_result.replaced)
            pending_.defer(decision::trigger);
        replaced_at_ = step_result.replaced;
    }
    /// Records that a shared log or an install needs the space of applied entries.
    void log_over_budget() noexcept {
        if (!serving_ || compaction::keeps_for_ever(parts_.policies.compaction)) return;
        const bool is_repeated = parts_.space.is_shrinking(extent());
        if (parts_.space.request_shrink(extent(), shared_.fits())) request_urgent_save(is_repeated);
    }
    /// Removes the older snapshots, because a save or an install has not fitted beside them.
    void snapshot_lacks_space() {
        remove_older_snapshots(parts_.core->applied());
        // A state machine that receives no entries may have compacted since its last measurement.
        parts_.queue.ask_storage(storage_keeper::recheck);
    }
    /// Gives up the fallback snapshot and its log if a client has requested a snapshot, and the
    /// state has shrunk to less than half since. Another save might not replace them for long. The
    /// log gives up the segments that it keeps for reuse, but no spare that its options require.
    void on_requested_save() {
        if constexpr (need::storage_release_spares<typename Parts::storage_type>)
            parts_.storage.release_spares(~u32{0});
        const kept_snapshots& kept = shared_.saves.kept();
        drops_fallback_ =
            kept.previous() != nullptr && kept.previous()->manifest.meta.bytes / 2 >
                                              kept.newest()->manifest.meta.bytes + (1U << 20);
        if (drops_fallback_) pending_.defer(decision::compaction);
    }
    /// Records that the log entry at index `last` is corrupt. The log is then compacted past that
    /// entry, after saving a snapshot if none covers it.
    void log_corrupt_upto(index_t last) noexcept {
        corrupt_upto_ = std::max(corrupt_upto_, last);
        const coordinator& saves = shared_.saves;
        shared_.needs_repair_save |= !saves.kept().newest() || saves.newest() < corrupt_upto_;
        shared_.saves.retry_for_space_by(parts_.now);
        reconsider_log();
    }

    /// Lets a late save yield to the log again as soon as it has caught up.
    void recheck_late_save() noexcept {
        if (!parts_.space.is_save_late() ||
            !detail::adapts_to_log_latency(parts_.policies.throttle))
            return;
        reserve_.invalidate();
        update_reserve();
    }

    /// Consults the policies whose inputs have changed or whose wake_at() time has come.
    void advance() {
        if (serving_) wake_policies();
        if (serving_) supply_full_followers();
        update_reserve();
        const bool is_short = parts_.space.must_free_reserve();
        if (std::exchange(was_short_, is_short) != is_short && is_short) reconsider_log();
        if (parts_.space.take_new_rejection()) reconsider_log();
        if (shared_.saves.counts().failures != 0) limit_back_off();
        if (parts_.space.take_delayed_save()) pending_.defer(decision::trigger);
        if (parts_.space.take_state_compaction()) {
            shared_.saves.request_renewal();
            request_urgent_save(false);
        }
        if (parts_.space.take_snapshot_removal() || shared_.saves.take_renewal())
            snapshot_lacks_space();
        pending_.begin_round();
        make_pending_decisions();
    }
    /// Makes the decisions that the controllers have requested.
    void decide(const snapshot_actions::calls& requested) {
        pending_.add(requested);
        make_pending_decisions();
    }
    instant deadline() const noexcept {
        // A const reference would make a policy with state fail the concepts that are tested below.
        auto& policies = parts_.policies;
        instant next = parts_.space.deadline();
        if constexpr (timed_trigger<bare<decltype((policies.trigger))>>) {
            if (shared_.saves.asks_trigger(parts_.now) || uses_marks())
                next = earliest(next, policies.trigger.wake_at(trigger_input()));
        }
        if constexpr (timed_compaction<bare<decltype((policies.compaction))>>) {
            if (may_compact())
                next = earliest(next, policies.compaction.wake_at(compaction_input()));
        }
        return next;
    }

    /// Removes the snapshots that the retention policy does not keep. With `only_held`, it
    /// considers only the snapshots that an earlier call could not remove because they were in use.
    void remove_old_snapshots(bool only_held) {
        // The newest applied snapshot stays even if a newer one was received. Otherwise status()
        // would show no snapshot until the restore.
        const auto* reached = shared_.saves.kept().reached(parts_.core->status().applied);
        const snapshot_id newest_applied =
            reached != nullptr ? reached->manifest.meta.id : snapshot_id{};
        const auto pinned = [&](snapshot_id id) {
            return id == newest_applied || shared_.pins.pinned(id);
        };
        shared_.saves.retain(parts_.policies.retention, parts_.now, pinned, shared_.actions,
                             only_held);
    }

private:
    // ---- Decisions ----

    void make_pending_decisions() {
        for (auto next = pending_.take(); next.what != decision::none; next = pending_.take()) {
            if (next.what == decision::compaction) compact_log(next.request);
            if (next.what == decision::retention) remove_old_snapshots(false);
            if (next.what == decision::trigger) save_if_due();
        }
    }
    void reconsider_log() noexcept {
        pending_.defer(decision::compaction);
        pending_.defer(decision::trigger);
    }

    // Starts to save a snapshot if the trigger policy asks for one, or if the node needs one for
    // another reason, such as corruption or a full log.
    void save_if_due() {
        if (!serving_) return;
        update_reserve();  // The last comparison may predate the newest snapshot.
        // A save that was already running when the corruption was found may not cover it.
        const bool replaces_entries =
            shared_.saves.newest() < corrupt_upto_ && corrupt_upto_ <= parts_.core->applied();
        shared_.needs_repair_save |= replaces_entries;
        parts_.space.update_urgency(extent(), replaces_entries || shared_.saves.wants_renewal());
        if (shared_.saves.wants_renewal()) shared_.saves.due_for_space(parts_.now, shared_.actions);
        if (uses_marks()) return mark_if_due();
        if (!shared_.saves.asks_trigger(parts_.now)) return;
        const trigger_verdict verdict = parts_.policies.trigger.due(trigger_input(), parts_.now);
        const char* cause = shared_.needs_repair_save ? "damage" : verdict.cause;
        // Until a snapshot covers the entries of a replace_state(), every start has to replay them
        // from the log.
        if (cause == nullptr && shared_.saves.newest() < replaced_at_) cause = "replaced";
        if (cause == nullptr && log_needs_save(extent()))
            return shared_.saves.due_for_space(parts_.now, shared_.actions);
        if (cause == nullptr && shared_.state_is_only_in_machine()) cause = "archive";
        if (cause != nullptr) shared_.saves.due(cause, parts_.now, shared_.actions);
    }

    void compact_log(snapshot_actions::compaction request) {
        if (!may_compact()) return;
        const log_shape now = compaction_input();
        log_bounds bounds;
        shared_.saves.describe(bounds);
        bounds.first = now.first;
        bounds.last = now.last;
        bounds.applied = now.applied;
        bounds.bytes_per_entry = now.bytes_per_entry;
        shipper_.protect_log(bounds);
        // The log is not compacted up to a received snapshot until the state machine has been
        // restored from it, because status() would show a gap between the applied index and the
        // first log index. Compaction is retried until then.
        const kept_snapshots& kept = shared_.saves.kept();
        const kept_snapshots::entry* reached = kept.reached(now.applied);
        if (!kept.empty() && reached != kept.entries().data()) pending_.defer(decision::compaction);
        bounds.newest = reached != nullptr ? reached->manifest.meta.id.at.index : index_t{};
        const index_t by_policy = parts_.policies.compaction.keep_from(now);
        index_t wanted = request.policy ? by_policy : index_t{};
        if (request.trailing != snapshot_ticket::by_policy) {
            const compaction::trailing trailing{request.trailing, compaction::trailing::unlimited};
            wanted = std::max(wanted, trailing.keep_from(now));
        }
        // A durable state machine resumes after its last command when it restarts. The entries
        // after that command are therefore kept, even if the snapshot covers some of them, such as
        // a new leader's no-op entry.
        if (last_command_) wanted = std::min(wanted, last_command_.next());
        if (corrupt_upto_ && corrupt_upto_ <= bounds.newest) {
            // Entries before the corruption are useless to peers and to older snapshots.
            wanted = std::max(wanted, corrupt_upto_.next());
            bounds.fallback &= bounds.oldest_kept >= corrupt_upto_;
            if (now.first > corrupt_upto_) corrupt_upto_ = {};
        }
        if (rejected_ >= now.first && rejected_ <= bounds.newest && now.slowest_match < rejected_) {
            wanted = std::max(wanted, rejected_.next());
            bounds.fallback &= bounds.oldest_kept >= rejected_;
        }
        const bool drops_fallback = std::exchange(drops_fallback_, false);
        bounds.fallback &= !drops_fallback;
        index_t keep = clamp_keep_from(wanted, bounds);
        const bool frees_space = must_free_space();
        if (frees_space) keep = parts_.space.first_to_keep(bounds, shared_.fits());
        if (parts_.archived && !corrupt_upto_)
            keep = keep_for_archive(keep, *parts_.archived, bounds);
        RAFTKIT_ASSERT(keep <= std::max(bounds.first, bounds.newest.next()));
        if (keep > now.first) parts_.core->compact_to(keep);
        if (uses_marks()) compact_to_durable_index(wanted, bounds);
        if (frees_space || drops_fallback)
            remove_older_snapshots(drops_fallback ? bounds.newest : keep.previous());
        // The next step is taken only if this one has not freed enough.
        if (frees_space && bounds.fallback) was_short_ = false;
    }

    void wake_policies() {
        auto& policies = parts_.policies;
        if constexpr (timed_trigger<bare<decltype((policies.trigger))>>) {
            if (policies.trigger.wake_at(trigger_input()) <= parts_.now)
                pending_.defer(decision::trigger);
        }
        if constexpr (timed_compaction<bare<decltype((policies.compaction))>>) {
            if (may_compact() && policies.compaction.wake_at(compaction_input()) <= parts_.now)
                pending_.defer(decision::compaction);
        }
    }

    // A closing node does not compact the log after its deadline, because its final snapshot may
    // have been published without being verified.
    bool may_compact() const noexcept {
        const bool has_state = !shared_.saves.kept().empty() || uses_marks();
        return parts_.core && has_state && parts_.now < shared_.close_at;
    }

    growth trigger_input() const noexcept { return inputs_.for_trigger(marks_, serving_since_); }
    log_shape compaction_input() const noexcept { return inputs_.for_compaction(marks_); }

    // ---- A full log ----

    log_extent extent() const noexcept {
        return {parts_.core->status().first, parts_.core->applied(), shared_.saves.newest()};
    }
    void update_reserve() noexcept {
        if (reserve_.update(save_can_shrink_log()))
            request_urgent_save(parts_.space.is_save_urgent());
    }
    // An urgent save may use more of the disk than the one that failed, so its first attempt does
    // not wait. limit_back_off() times the later ones.
    void request_urgent_save(bool is_repeated) noexcept {
        if (!is_repeated) shared_.saves.retry_for_space_by(parts_.now);
        reconsider_log();
    }
    // Writes may be waiting for the next save, and no event shows that a store has recovered or
    // has space again. A save that fills a disk is costly, so it is repeated less often.
    [[gnu::cold]] void limit_back_off() noexcept {
        const log_space& space = parts_.space;
        if (!space.lacks_space() && !space.reserve_needs_save() && !space.is_shrinking(extent()))
            return;
        const int factor = shared_.saves.lacks_space() ? 10 : 4;
        shared_.saves.retry_by(parts_.now + parts_.options.snapshot_backoff_min * factor);
    }
    // A durable state machine shrinks in place, which takes less space than an install, so its
    // followers keep their entries.
    void supply_full_followers() {
        const auto due = full_followers_.decide(*parts_.core, shared_.saves.kept(), parts_.now);
        if (due.saves)
            shared_.saves.wanted_by_peers(parts_.core->applied(), parts_.now, shared_.actions);
        if (!due.discards || due.discards < parts_.core->status().first ||
            detail::capabilities_of(parts_.machine).is_durable ||
            compaction::keeps_for_ever(parts_.policies.compaction))
            return;
        rejected_ = due.discards;
        pending_.defer(decision::compaction);
    }
    // No member can save during a replace_state(), so a follower stores all that it can. The leader
    // keeps its reserve, or else it could append more than a follower's disk holds, and the entry
    // that ends the replacement would never commit.
    bool save_can_shrink_log() const noexcept {
        return (serving_ || recovers_unaided()) && !shared_.closing() && !uses_marks() &&
               (!shared_.saves.replacing() || parts_.leads()) &&
               !compaction::keeps_for_ever(parts_.policies.compaction);
    }
    // A starting node stores the leader's entries long before it can save a snapshot. It may reject
    // them, unless it needs them to replace corrupt entries.
    bool recovers_unaided() const noexcept {
        const bool loads =
            parts_.phase == node_phase::restoring || parts_.phase == node_phase::replaying;
        return loads && !parts_.core->status().fenced;
    }
    // Removes the snapshots below `index` that the policy would let expire after further saves,
    // which may never happen while space is short. The newest applied snapshot stays.
    [[gnu::cold]] void remove_older_snapshots(index_t index) {
        shared_.needs_pruning = true;
        const kept_snapshots::entry* current = shared_.saves.kept().reached(parts_.core->applied());
        if (!serving_ || current == nullptr) return;
        for (const kept_snapshots::entry& each : shared_.saves.kept().entries()) {
            const snapshot_meta& meta = each.manifest.meta;
            const bool is_renewed = meta.id.at == current->manifest.meta.id.at;
            if (each.leaving || (meta.id.at.index >= index && !is_renewed) ||
                !older(meta.id, current->manifest.meta.id) || !shared_.is_expendable(each))
                continue;
            shared_.saves.leaves(meta.id);
            shared_.actions.add(order::remove_snapshot{meta.id});
        }
    }
    bool must_free_space() noexcept {
        return !compaction::keeps_for_ever(parts_.policies.compaction) &&
               parts_.space.must_compact(extent(), shared_.fits());
    }
    bool log_needs_save(const log_extent& log) noexcept {
        const kept_snapshots::entry* newest = shared_.saves.kept().newest();
        const duration age =
            parts_.now - (newest != nullptr ? newest->published_at : core::long_ago);
        const u64 growth = shared_.cost.replay_bytes(shared_.saves.newest());
        const duration save_time = newest != nullptr ? newest->manifest.took : duration{};
        return parts_.space.must_save(log, growth, age, shared_.fits()) &&
               !parts_.space.awaits_more_deletes(growth, save_time);
    }

    // ---- Compaction at the state machine's durable index ----

    bool uses_marks() const noexcept { return inputs_.uses_marks(); }

    // Sets a mark (a compaction point that takes the place of a snapshot) if the trigger policy
    // asks for a snapshot. A mark costs nothing, so it waits neither for a running save nor for the
    // back-off after a failed one.
    void mark_if_due() {
        if (parts_.policies.trigger.due(trigger_input(), parts_.now)) set_mark();
        if (shared_.needs_repair_save)
            return shared_.saves.due("damage", parts_.now, shared_.actions);
        // If the state machine syncs only when more commands arrive, a full log would never shrink.
        // A real snapshot is saved in that case.
        log_extent log = extent();
        log.snapshot = std::max(log.snapshot, marks_.synced());
        if (marks_.synced() < last_command_ && log_needs_save(log))
            shared_.saves.due_for_space(parts_.now, shared_.actions);
    }

    void set_mark() {
        const index_t applied = parts_.core->status().applied;
        if (!marks_.mark({applied, parts_.core->term_at(applied)}, parts_.now)) return;
        parts_.queue.ask_storage(storage_keeper::flush);
        shared_.cost.captured();
        shared_.cost.saved();
        shared_.actions.next.compact.ask();
    }

    // Compacts the log up to the state machine's durable index. Entries that a snapshot transfer
    // needs are kept, as `bounds` requires. Entries that follow a stored snapshot are not kept for
    // its sake, because a newer snapshot may never be saved.
    void compact_to_durable_index(index_t wanted, log_bounds bounds) {
        // Compacting now would make the snapshot of a waiting transfer too old to send.
        if (shipper_.has_waiting_transfer()) return;
        bounds.newest = marks_.synced();
        bounds.fallback = false;
        if (must_free_space()) wanted = bounds.newest.next();
        parts_.core->compact_behind_machine(clamp_keep_from(wanted, bounds));
    }

    Parts& parts_;
    snapshot_context<Parts>& shared_;
    const snapshot_shipper<Parts>& shipper_;
    snapshot_reserve<Parts> reserve_{parts_, shared_};
    policy_inputs<Parts> inputs_{parts_, shared_};
    full_followers full_followers_;
    deferred_decisions pending_;
    bool serving_ = false, was_short_ = false, drops_fallback_ = false;
    instant serving_since_{};
    index_t replaced_at_;   // The entry that completed the last state replacement, or 0.
    index_t corrupt_upto_;  // The last corrupt log entry, or 0.
    index_t rejected_;      // An entry for which a follower has long had no space, or 0.
    index_t last_command_;  // The last command that a durable state machine has applied, or 0.
    durable_marks marks_;
};

}  // namespace detail

RAFTKIT_NAMESPACE_END
