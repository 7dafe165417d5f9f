#pragma once
// Checks a leader's proposals and a follower's AppendEntries against the storage's free space, by
// the rules of log_space. A full disk thus causes rejections instead of a fatal failed write.
//
// Invariant: the storage knows only the entries that it has been given, so every check includes
// the bytes admitted since the last batch was written. Event loop only.

#include <raftkit/base/detail/errors/hosts.hpp>
#include <raftkit/base/detail/owned.hpp>
#include <raftkit/concepts/storage.hpp>
#include <raftkit/core/run.hpp>
#include <raftkit/node/detail/components/storage_adapter.hpp>
#include <raftkit/node/detail/driver/node_state.hpp>
#include <raftkit/snapshot/coordinator.hpp>
#include <raftkit/snapshot/replacement.hpp>

RAFTKIT_NAMESPACE_BEGIN
namespace detail {

template <class Storage, class Snapshots>
class log_admission {
public:
    log_admission(node_state& state, Storage& storage, const owned<Snapshots>& snapshots) noexcept
        : state_(state), storage_(storage), snapshots_(snapshots) {}

    /// Returns true if the log has space for `bytes` more bytes. Otherwise it requests a snapshot,
    /// which may free some space.
    bool has_space_for(u64 bytes) const noexcept {
        RAFTKIT_ASSERT(state_.core.has_value());
        if (storage_can_hold(space_for_batch(batch_bytes_) + bytes) &&
            spares_snapshot(batch_bytes_, bytes))
            return true;
        if (!exceeds_capacity(bytes)) state_.space.on_append_rejected(bytes);
        return false;
    }
    /// Returns true if an entry fits into the ordinary space, or into the reserve of its class.
    bool admits(entry_class kind, u64 bytes) const noexcept {
        return has_space_for(bytes) || fits_in_reserve(kind, bytes);
    }
    /// Returns true if the `bytes` of `command` fit into the ordinary space or an allowance.
    /// An empty `command` stands for any command, and is not charged.
    bool admits_command(byte_span command, u64 bytes) const noexcept {
        if (has_space_for(bytes)) return true;
        if (command.empty()) return false;
        return takes_allowance(state_.frees_space != nullptr && state_.frees_space(command), bytes);
    }
    /// Returns true if an entry that has_space_for() has rejected may use an allowance.
    bool takes_allowance(bool frees_space, u64 bytes) const noexcept {
        const auto fits = [this](u64 more) { return snapshot_fits(batch_bytes_ + more); };
        return fits_in_reserve(entry_class::membership, bytes) &&
               state_.space.take_allowance(frees_space, record_bytes(static_cast<u32>(bytes)),
                                           no_save_helps(), fits);
    }
    /// Returns true if the storage has space for `bytes`, without requesting a snapshot.
    bool storage_can_hold(u64 bytes) const noexcept {
        return !state_.space.rejects_commands() && storage_is_ready_for(bytes);
    }
    /// Returns the `where` of the error for `bytes` that has_space_for() has rejected. That is
    /// `disk_full`, unless the state machine or a host's budget or capacity rejects the bytes.
    const char* shortage_cause(u64 bytes, const char* disk_full) const noexcept {
        if (state_.space.has_state_shortage()) return node_errors.state_no_space;
        if (exceeds_capacity(bytes)) return host_errors.exceeds_capacity;
        if (state_.space.snapshot_needs_space()) return disk_full;
        if (state_.space.is_quorum_full()) return node_errors.quorum_no_space;
        const u64 total = batch_bytes_ + bytes;
        if (fits_on_disk(bytes) && !storage_can_hold(total)) return host_errors.over_budget;
        return disk_full;
    }
    /// Returns true if `bytes` are known to fit without asking the storage.
    bool is_reserved(u64 bytes) const noexcept { return batch_bytes_ + bytes < reserved_bytes_; }
    /// Asks the storage for enough space for many more proposals, so that they need no check of
    /// their own. This starts with the second proposal of a batch, because a single proposal would
    /// gain nothing from the extra call.
    void reserve_ahead(u64 bytes) noexcept {
        const u64 wanted = 8 * (batch_bytes_ + bytes);
        if (batch_bytes_ != 0 && state_.leads() && storage_can_hold(space_for_batch(wanted)) &&
            spares_snapshot(wanted, 0))
            reserved_bytes_ = wanted;
    }
    void add_to_batch(u64 bytes) noexcept { batch_bytes_ += bytes; }
    void begin_batch() noexcept { batch_bytes_ = reserved_bytes_ = 0; }

    /// Returns nothing if the entries of an AppendEntries fit. Otherwise returns the request to
    /// pass to the core instead, which lacks some or all of them but still counts as a heartbeat.
    /// Also returns nothing if the entries are corrupt, because the core then rejects them.
    std::optional<append_request> trim_if_full(const append_request& request) noexcept {
        if (request.entries.bytes == 0) return std::nullopt;
        const bool was_full = state_.space.drops_entries();
        const bool fits = has_space_for(request.entries.bytes) ||
                          fits_beyond_budget(request, request.entries.bytes) ||
                          may_use_snapshot_reserve(request);
        // After rejecting an AppendEntries for lack of space, also reject the ones pipelined behind
        // it for one heartbeat interval, even if they would fit.
        if (!fits) state_.space.on_entries_dropped();
        if (fits && (!was_full || matches_log(request.previous))) {
            batch_bytes_ += request.entries.bytes;
            state_.space.forget_rejections();
            return std::nullopt;
        }
        // Trimming follows the lengths in the records, which no checksum has verified yet.
        const run_view& all = request.entries;
        if (!check_run(all.span(), all.first, all.term, all.count).sound) return std::nullopt;
        // An AppendEntries that follows rejected entries must not fail the log consistency check,
        // so its `previous` is cleared. Otherwise the leader would resend all of its entries at
        // once, again and again for as long as the disk is full.
        const bool after_gap = was_full ? !matches_log(request.previous)
                                        : request.previous.index > state_.core->status().last;
        append_request trimmed = request;
        const index_t first = request.entries.first;
        trimmed.entries = !after_gap && first_entry_fits(request)
                              ? request.entries.slice(first, first)
                              : run_view{};
        if (after_gap) trimmed.previous = {};
        if (const run_view prefix = prefix_within_budget(request); !prefix.empty()) {
            trimmed.entries = prefix;
            batch_bytes_ += prefix.bytes;
        }
        return trimmed;
    }

private:
    // A leader's batch counts twice, as its written but uncommitted entries do in snapshot_reserve.
    // A follower may store them in many padded writes, and after an election it must store them all
    // before it can commit and compact any. The shared log of a host has a budget instead.
    u64 space_for_batch(u64 bytes) const noexcept {
        const bool has_followers = state_.leads() && state_.core->members().members.size() > 1;
        return has_followers && !need::storage_ready_despite_budget<Storage> ? 2 * bytes : bytes;
    }
    bool storage_is_ready_for([[maybe_unused]] u64 bytes) const noexcept {
        if constexpr (need::storage_ready_for<Storage>) return bool(storage_.ready_for(bytes));
        return true;
    }
    bool snapshot_fits(u64 bytes) const noexcept {
        return storage_adapter::snapshot_fits(storage_, state_.space.wanted_bytes())(bytes);
    }
    // Returns true unless `bytes` more would let a large batch take the next snapshot's space.
    bool spares_snapshot(u64 batch_bytes, u64 bytes) const noexcept {
        const auto fits = [this](u64 needed) { return snapshot_fits(needed); };
        return batch_bytes <= state_.space.comparison_step() ||
               !state_.space.batch_takes_reserve(batch_bytes + bytes, fits);
    }
    bool fits_in_reserve(entry_class kind, u64 bytes) const noexcept {
        switch (log_space::reserve_for(kind)) {
            case log_reserve::none: return false;
            case log_reserve::next_snapshot:
                return state_.space.rejects_commands() &&
                       storage_is_ready_for(batch_bytes_ + bytes);
            case log_reserve::beyond_budget: return fits_on_disk(bytes);
            case log_reserve::votes: return true;
        }
        return false;
    }

    // Returns true if the last save did not fit, or if there is nothing new to save.
    bool no_save_helps() const noexcept {
        const auto& saves = snapshots_->saves();
        if (saves.lacks_space()) return true;
        return state_.phase == node_phase::serving &&
               (saves.newest() >= state_.core->status().commit || saves.has_nothing_new());
    }

    // A follower stores a membership change even if the next snapshot needs the space. The change
    // may also wait behind rejected entries, where the follower cannot see it. If the leader has
    // committed nothing for an election timeout, and another save would not fit or would free
    // nothing, the follower therefore accepts all entries that the leader has at that time.
    [[gnu::cold]] bool may_use_snapshot_reserve(const append_request& request) noexcept {
        const run_view& all = request.entries;
        if (!fits_in_reserve(entry_class::membership, all.bytes)) return false;
        const auto fits = [this](u64 bytes) { return snapshot_fits(bytes); };
        if (state_.space.follower_may_use_margin(batch_bytes_ + all.bytes, fits) &&
            state_.space.take_state_growth(all.bytes, all.first <= request.commit))
            return true;
        if (request.commit != stalled_commit_ || request.commit >= request.last) {
            stalled_commit_ = request.commit;
            stalled_since_ = state_.now;
        }
        // The leader may need a commit before it can save a snapshot for a node without state.
        const bool awaits_offer =
            state_.phase == node_phase::needs_install && !snapshots_->installing();
        if (!no_save_helps() && !awaits_offer) {
            needed_upto_ = {};
        } else if (state_.now >= stalled_since_ + state_.options.election_timeout_min &&
                   snapshots_->saves().phase() == save_phase::idle) {
            needed_upto_ = request.last;
        }
        if (all.first <= needed_upto_) return true;
        return all.count == 1 && check_run(all.span(), all.first, all.term, all.count).sound &&
               (*all.begin()).kind == entry_kind::membership;
    }

    // Returns true if the storage has a budget, and `bytes` more bytes fit if it is ignored.
    bool fits_on_disk([[maybe_unused]] u64 bytes) const noexcept {
        if constexpr (need::storage_ready_despite_budget<Storage>)
            return bool(storage_.ready_despite_budget(batch_bytes_ + bytes));
        return false;
    }
    bool exceeds_capacity([[maybe_unused]] u64 bytes) const noexcept {
        if constexpr (need::storage_exceeds_capacity<Storage>)
            return bool(storage_.exceeds_capacity(bytes));
        return false;
    }

    // Returns the first entries of an AppendEntries that a host's log rejects, if they fit. The
    // leader repeats the same message, which may be too large for even an empty log.
    run_view prefix_within_budget([[maybe_unused]] const append_request& request) const noexcept {
        if constexpr (need::storage_ready_despite_budget<Storage>) {
            const run_view& all = request.entries;
            if (!matches_log(request.previous)) return {};
            for (u32 count = all.count / 2; count > 0; count /= 2) {
                const run_view prefix = all.slice(all.first, index_t{all.first.value + count - 1});
                if (has_space_for(prefix.bytes) || fits_beyond_budget(request, prefix.bytes))
                    return prefix;
            }
        }
        return {};
    }

    // A budget makes a follower wait until a snapshot has shrunk its log. That wait would never end
    // if the snapshot needs further entries. Uncommitted entries of an earlier term are committed
    // or overwritten only by entries of the new leader, and no snapshot is taken until a
    // replace_state() has concluded.
    bool fits_beyond_budget([[maybe_unused]] const append_request& request,
                            [[maybe_unused]] u64 bytes) const noexcept {
        if constexpr (need::storage_ready_despite_budget<Storage>) {
            const core::status& log = state_.core->status();
            const bool undecided = log.last > log.commit && log.last_term < request.term;
            if (undecided || snapshots_->saves().replacing())
                return fits_in_reserve(entry_class::precedes_snapshot, bytes);
        }
        return false;
    }

    bool matches_log(log_id previous) const noexcept {
        const core::status& log = state_.core->status();
        // A compacted entry is committed, so it matches the leader's log.
        const bool compacted = previous.index < log.first;
        return previous.index <= log.last &&
               (compacted || state_.core->term_at(previous.index) == previous.term);
    }

    // Without a new leader's first entry, the cluster cannot even serve reads. Without the entry
    // that concludes a replace_state(), no snapshot can be taken, so the log would never shrink.
    bool first_entry_fits(const append_request& request) const noexcept {
        if (request.previous.index > state_.core->status().last) return false;
        const entry_view first = *request.entries.begin();
        if (clock_entry::matches(first)) return false;
        const bool is_essential =
            first.kind == entry_kind::barrier ||
            (snapshots_->saves().replacing() && first.kind == entry_kind::replacement &&
             first.body.size() <= replacement_header_bytes);
        return is_essential && fits_in_reserve(entry_class::essential, first.body.size());
    }

    node_state& state_;
    Storage& storage_;
    const owned<Snapshots>& snapshots_;
    u64 batch_bytes_ = 0;     // The bytes admitted since the last batch was written.
    u64 reserved_bytes_ = 0;  // The bytes that are known to fit, including batch_bytes_.
    // The leader's commit index, and the time since which the leader has been waiting to raise it.
    index_t stalled_commit_;
    instant stalled_since_{};
    index_t needed_upto_;  // The entries up to this index may use the next snapshot's space.
};

}  // namespace detail
RAFTKIT_NAMESPACE_END
