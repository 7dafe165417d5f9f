#pragma once
// Owns lastApplied (Raft, Figure 2) and the entries that the state machine is borrowing. The state
// machine may run on another thread, so an entry is first released to it and reported as applied
// later.
//
//   ... applied ] borrowed ... released ] waiting ... min(commit, stable) ]
//
// Invariant: applied <= released. Entries are released in log order, once each and without a gap,
// so that all state machines execute the same sequence. Their bytes stay alive until they are
// applied: the window owns the entries that were read from the disk, and the log's tail evicts
// nothing above applied() without a call of keep_borrowed().

#include <algorithm>

#include <raftkit/base/ring.hpp>
#include <raftkit/core/log_tail.hpp>
#include <raftkit/core/options.hpp>
#include <raftkit/core/persist.hpp>

RAFTKIT_NAMESPACE_BEGIN
namespace detail {

class apply_window {
public:
    /// The most bytes that one read from the disk requests.
    static constexpr u64 load_bytes_max = 1U << 20;

    index_t applied() const noexcept { return applied_; }
    index_t released() const noexcept { return released_; }
    /// Returns whether the state machine has applied every released entry.
    bool is_drained() const noexcept { return applied_ == released_; }
    /// Returns whether an entry up to `limit` is waiting, and the window has space for it.
    bool may_release(index_t limit, const core::options& options) const noexcept {
        return released_ < limit && borrowed_bytes_ < options.apply_bytes_max;
    }
    /// Sets how many entries bounded() allows the state machine to hold.
    void limit_entries(u64 entries_max) noexcept { entries_max_ = entries_max; }
    /// Lowers `limit` to the bound on entries. The window is refilled only once it is half empty,
    /// so that batches and reads from the disk stay large.
    index_t bounded(index_t limit) const noexcept {
        if (limit <= released_ || limit.value - applied_.value <= entries_max_) return limit;
        const bool is_half_empty = released_.value - applied_.value <= entries_max_ / 2;
        return is_half_empty ? index_t{applied_.value + entries_max_} : released_;
    }
    /// Returns the size of the entries in `tail` that have not been released.
    u64 unreleased_bytes(core::log_tail& tail) const noexcept {
        core::log_cursor from = cursor_;
        return tail.bytes_from(from);
    }

    /// Releases the next entries, up to `limit`. Requires may_release(), and that `tail` has them.
    run_view release(core::log_tail& tail, index_t limit, const core::options& options) noexcept {
        RAFTKIT_ASSERT(may_release(limit, options));
        const u64 space = options.apply_bytes_max - borrowed_bytes_;
        const run_view range = tail.take(cursor_, limit, {options.apply_batch_entries_max, space});
        lend(range);
        return range;
    }

    /// Returns the id of the pending read from the disk, or 0.
    request_id pending_load() const noexcept { return load_; }
    /// Returns the request that reads the next entries, up to `last`, from the disk.
    load_request begin_load(request_id id, index_t last, const core::options& options) noexcept {
        RAFTKIT_ASSERT(!load_);
        RAFTKIT_ASSERT(borrowed_bytes_ < options.apply_bytes_max);
        load_ = id;
        const u64 bytes = std::min(options.apply_bytes_max - borrowed_bytes_, load_bytes_max);
        return {id, released_.next(), last, static_cast<u32>(bytes)};
    }
    void end_load() noexcept { load_ = {}; }
    /// Releases entries that were read from the disk, up to `limit`. Returns an empty view if they
    /// are not the next ones.
    run_view release_loaded(const run_view& entries, index_t limit) noexcept {
        if (entries.first != released_.next() || entries.first > limit) return {};
        const run_view range = entries.slice(entries.first, std::min(entries.last(), limit));
        loaded_.push_back(run(range));
        lend(range);
        cursor_ = {released_.next(), 0, 0, 0};
        return range;
    }

    /// Takes references to the borrowed entries in `tail`, so that `tail` may evict them.
    void keep_borrowed(core::log_tail& tail) noexcept {
        const index_t kept = loaded_.empty() ? applied_ : loaded_.back().view().last();
        core::log_cursor next{std::max(std::max(kept, applied_).next(), tail.first())};
        while (next.index <= released_) loaded_.push_back(run(tail.take(next, released_, {})));
    }

    /// Records that the released entries up to `upto` are applied. Returns false if that was known.
    bool on_applied(index_t upto) noexcept {
        upto = std::min(upto, released_);
        if (upto <= applied_) return false;
        applied_ = upto;
        while (!borrowed_.empty() && borrowed_.front().last <= upto) {
            borrowed_bytes_ -= borrowed_.front().bytes;
            borrowed_.pop_front();
        }
        if (!loaded_.empty()) free_loaded();
        return true;
    }

    /// Continues after `restored`, the last entry that a new state of the state machine includes.
    /// Abandons a pending read, whose entries may no longer be on the disk.
    void restart_after(index_t restored) noexcept {
        RAFTKIT_ASSERT(is_drained());
        applied_ = released_ = restored;
        cursor_ = {restored.next(), 0, 0, 0};
        end_load();
    }

private:
    struct borrowed_range {
        index_t last;
        u64 bytes = 0;
    };

    void lend(const run_view& range) noexcept {
        RAFTKIT_ASSERT(range.first == released_.next());
        released_ = range.last();
        borrowed_.push_back({released_, range.bytes});
        borrowed_bytes_ += range.bytes;
    }
    [[gnu::noinline]] void free_loaded() noexcept {
        while (!loaded_.empty() && loaded_.front().view().last() <= applied_) loaded_.pop_front();
    }

    index_t applied_, released_;
    core::log_cursor cursor_;  // Always at the entry after `released_`.
    ring<borrowed_range> borrowed_;
    u64 borrowed_bytes_ = 0, entries_max_ = ~u64{0};
    ring<run> loaded_;
    request_id load_;
};

}  // namespace detail
RAFTKIT_NAMESPACE_END
