#pragma once
// Passes entries to the storage and to the state machine, handles their completions, and evicts the
// entries that neither needs any longer.

#include <raftkit/core/consensus.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace core {

// Puts the hard state, the fence, a reset and all new entries into one atomic batch. The peer book
// is a separate file, so it follows in a batch of its own.
template <class Unused>
[[gnu::flatten]] inline void basic_consensus<Unused>::flush_persist() noexcept {
    const index_t last = log_.last_index();
    const bool entries = persist_cursor_.index <= last;
    turn& filled = *filling_;
    filled.out.has |= effects::persisting;
    persist_batch& batch = filled.out.persist;
    batch.fence = nullptr;
    batch.peers = nullptr;
    batch.reset = nullptr;
    if (!entries && gate_.only_book_changed()) return flush_book(batch);
    gate_.set_commit_hint(durable_commit());
    filled.hard = gate_.hard();
    batch.hard = &filled.hard;
    filled.append.clear();
    while (persist_cursor_.index <= last) {
        add_view(filled.append, log_.tail().take(persist_cursor_, last, {}));
        // A storage may join adjacent runs without updating this flag.
        filled.append.back().commands_only = false;
    }
    batch.append = filled.append;
    batch.id = stable_.issue(last);
    if (gate_.has_changes()) issue_state_changes(batch);
}

// Fills a batch with only the peer book. Its ticket covers no new entry.
template <class Unused>
[[gnu::noinline]] inline void basic_consensus<Unused>::flush_book(persist_batch& batch) noexcept {
    filling_->book = directories_.book();
    batch.hard = nullptr;
    batch.append = {};
    batch.peers = &filling_->book;
    batch.id = stable_.issue(persist_cursor_.index.previous());
    gate_.issue_book_batch(batch.id);
}

// Tells the durability gate that `batch` carries the current term and vote, and adds the fence and
// a reset of the log if they have changed.
template <class Unused>
[[gnu::noinline]] inline void basic_consensus<Unused>::issue_state_changes(
    persist_batch& batch) noexcept {
    const auto contents = gate_.issue_log_batch(batch.id);
    if (contents.fence) {
        filling_->fence = fence_.mark().value_or(fence_mark{});
        batch.fence = &filling_->fence;
    }
    if (contents.reset) {
        filling_->base = {log_.base(), members_.at(log_.base().index)};
        batch.reset = &filling_->base;
    }
    if (gate_.has_changes()) work_ = true;  // The peer book follows in a batch of its own.
}

template <class Unused>
inline void basic_consensus<Unused>::persisted(ticket upto) noexcept {
    if (!running() || !stable_.complete(upto)) return;
    status_stale_ = true;
    awaits_log_ = false;
    gate_.on_persisted(upto);
    if (log_.tail().has_buried()) log_.tail().release_buried(upto);
    if (gate_.holds_messages()) release_held();
    if (snapshots_.has_deferred_offer()) resume_deferred_offer();
    if (apply_.released() < commit_ || reply_.is_due()) stir();
    if (leading() != nullptr) {
        try_commit();
        return;
    }
    if (campaigning() != nullptr) count_own_vote_if_durable();
    if (reply_.schedule_if_advanced(stable_.stable())) stir();
    if (fence_.up()) lift_fence();
    snapshots_.on_persisted(upto);
}

// Releases committed entries to the state machine (Raft, Figure 2, rules for all servers). An
// entry must also be durable here, or the state machine could be ahead of the log after a crash.
template <class Unused>
[[gnu::flatten]] inline void basic_consensus<Unused>::flush_apply() noexcept {
    if (snapshots_.blocks_apply()) return;
    const index_t limit = leads() ? durable_commit() : apply_.bounded(durable_commit());
    while (apply_.may_release(limit, options_)) {
        if (!log_.tail().resident(apply_.released().next())) return load_for_apply(limit);
        emit_apply(apply_.release(log_.tail(), limit, options_));
    }
}

template <class Unused>
[[gnu::noinline]] inline void basic_consensus<Unused>::load_for_apply(index_t limit) noexcept {
    if (apply_.pending_load()) return;
    requests_ = requests_.next();
    const index_t last = std::min(limit, log_.tail().first().previous());
    out().load.push_back(apply_.begin_load(requests_, last, options_));
    out().has |= effects::loading;
}

// Passes entries that were read from the disk to the state machine.
template <class Unused>
inline void basic_consensus<Unused>::apply_loaded(error status,
                                                  std::span<const run> entries) noexcept {
    apply_.end_load();
    if (status) return stop(status);  // The state machine cannot skip an unreadable entry.
    // An install has begun meanwhile. It either covers these entries, or they are read again.
    if (snapshots_.blocks_apply()) return;
    for (const run& each : entries) {
        if (log_.term_at(each.view().first) != each.view().term) return;
        const run_view range = apply_.release_loaded(each.view(), durable_commit());
        if (!range.empty()) emit_apply(range);
    }
}

template <class Unused>
inline void basic_consensus<Unused>::emit_apply(const run_view& range) noexcept {
    add_view(out().apply, range);
    out().has |= effects::applying;
    uncommitted_bytes_ -= std::min<u64>(uncommitted_bytes_, range.bytes);
    if (shared_ != nullptr && leads()) count_in_host(range.bytes);
}

template <class Unused>
inline void basic_consensus<Unused>::applied(index_t upto) noexcept {
    if (!apply_.on_applied(upto)) return;
    status_stale_ = true;
    if (apply_.released() < commit_) work_ = true;
    if (log_.tail().block_bytes_held() > resident_max()) evict();
    if (snapshots_.may_restore(apply_) && running()) restore_if_still_needed();
}

// Returns how many bytes of applied entries may stay in memory. The result is well below
// `tail_bytes_max`, at which the leader rejects proposals.
template <class Unused>
inline u64 basic_consensus<Unused>::resident_max() const noexcept {
    return std::min(options_.tail_resident_bytes, options_.tail_bytes_max / 2);
}

// Evicts entries that are durable, applied and sent to every reachable peer. If memory is short,
// the leader does not wait for a lagging peer, which then gets its entries from the disk.
template <class Unused>
[[gnu::noinline]] inline void basic_consensus<Unused>::evict() noexcept {
    index_t free = std::min(stable_.stable(), apply_.applied());
    const index_t forced = free;
    if (const leader_state* office = leading()) {
        for (const progress& each : office->peers) {
            if (each.reachable && each.is_replicating())
                free = std::min(free, each.next().previous());
        }
    }
    log_.tail().evict(free, resident_max());
    log_.tail().evict(forced, options_.tail_bytes_max / 2);
}

}  // namespace core

RAFTKIT_NAMESPACE_END
