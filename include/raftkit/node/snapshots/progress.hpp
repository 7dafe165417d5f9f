#pragma once
// Tracks the progress of saving, sending, receiving and restoring snapshots, and reports it to the
// observer once per `progress_interval`. A node runs one operation of each kind at a time, except
// that it can send to several peers.

#include <algorithm>
#include <optional>
#include <utility>

#include <raftkit/base/detail/few.hpp>
#include <raftkit/base/detail/lean_vector.hpp>
#include <raftkit/concepts/observer.hpp>

RAFTKIT_NAMESPACE_BEGIN

/// The progress of one operation that saves, transfers or restores a snapshot.
struct snapshot_move {
    bulk_use use{};
    node_id peer;  ///< The other node of a transfer.
    snapshot_id id;
    u64 bytes = 0, bytes_total = 0;  ///< `bytes_total` is 0 while the size is unknown.
    instant began{}, report_at{};
};

namespace detail {

template <class Parts>
class progress_tracker {
public:
    explicit progress_tracker(Parts& parts) noexcept : parts_(parts) {}

    /// Starts tracking an operation, unless it is already tracked for the same snapshot.
    void begin(snapshot_move what) {
        snapshot_move* known = find_mutable(what.use, what.peer);
        if (known != nullptr && known->id == what.id) return;
        if (known == nullptr) known = &active_.emplace_back();
        what.began = parts_.now;
        what.report_at = parts_.now + parts_.options.progress_interval;
        *known = what;
        waiting_.erase_if([&](const auto& each) { return same_operation(each, what); });
    }
    /// Records that an operation cannot start because of `why`. The caller repeats this call while
    /// it waits. A wait shorter than `progress_interval` is not reported.
    void waiting(snapshot_move what, error why) {
        auto known =
            first_where(waiting_, [&](const auto& each) { return same_operation(each, what); });
        what.began = parts_.now;
        what.report_at = parts_.now + parts_.options.progress_interval;
        if (known == waiting_.end()) {
            waiting_.emplace_back(what);
        } else if (known->id != what.id) {
            *known = what;
        } else if (parts_.now >= known->report_at) {
            known->report_at = what.report_at;
            report(*known, why);
        }
    }
    /// Sets the number of bytes that an operation has processed.
    void update(bulk_use use, u64 bytes, node_id peer = {}) {
        snapshot_move* one = find_mutable(use, peer);
        if (one == nullptr) return;
        // Retransmissions must not raise the count above the size of the snapshot.
        one->bytes = one->bytes_total != 0 ? std::min(bytes, one->bytes_total) : bytes;
        if (parts_.now < one->report_at) return;
        one->report_at = parts_.now + parts_.options.progress_interval;
        report(*one);
    }
    /// Stops tracking a successful operation, and returns its duration. The observer receives a
    /// final report even if the operation took less than `progress_interval`.
    duration complete(bulk_use use, u64 bytes, node_id peer = {}) {
        std::optional<snapshot_move> gone = end(use, peer);
        if (!gone) return {};  // The operation was not tracked.
        gone->bytes = gone->bytes_total = bytes;
        report(*gone);
        return parts_.now - gone->began;
    }
    /// Stops tracking an operation without a report. Returns its last progress, if it was tracked.
    std::optional<snapshot_move> end(bulk_use use, node_id peer = {}) noexcept {
        snapshot_move* known = find_mutable(use, peer);
        if (known == nullptr) return std::nullopt;
        const snapshot_move gone = *known;
        active_.erase(active_.begin() + (known - active_.data()));
        return gone;
    }
    void end_all(bulk_use use) noexcept {
        active_.erase_if([use](const auto& each) { return each.use == use; });
        waiting_.erase_if([use](const auto& each) { return each.use == use; });
    }

    const snapshot_move* find(bulk_use use, node_id peer = {}) const noexcept {
        const auto at = first_where(active_, [&](const auto& each) {
            return each.use == use && (use != bulk_use::send || each.peer == peer);
        });
        return at != active_.end() ? &*at : nullptr;
    }

private:
    snapshot_move* find_mutable(bulk_use use, node_id peer) noexcept {
        return const_cast<snapshot_move*>(std::as_const(*this).find(use, peer));
    }
    static bool same_operation(const snapshot_move& one, const snapshot_move& other) noexcept {
        return one.use == other.use && one.peer == other.peer;
    }
    void report(const snapshot_move& one, error why_it_waits = {}) {
        parts_.notify(snapshot_progress{one.use, one.id, one.peer, one.bytes, one.bytes_total,
                                        parts_.now - one.began, why_it_waits});
    }

    Parts& parts_;
    detail::lean_vector<snapshot_move> active_, waiting_;
};

}  // namespace detail

RAFTKIT_NAMESPACE_END
