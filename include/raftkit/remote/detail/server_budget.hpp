#pragma once
// The memory and the time that the clients of one command server share.
//
// Invariant: one client takes at most half of a byte_budget, plus one message. Between two turns,
// queries use a thread for at most `query_slice`, plus one call of answer().

#include <algorithm>
#include <atomic>
#include <map>
#include <memory>

#include <raftkit/base/instant.hpp>

RAFTKIT_NAMESPACE_BEGIN
namespace detail {

/// The first half is open to every client, and the second is divided evenly. Thread-safe.
struct byte_budget {
    bool admits(u64 of_client, u64 clients) const noexcept {
        const u64 now = used.load(std::memory_order_relaxed);
        return now < limit / 2 || (now < limit && of_client * clients < limit / 2);
    }
    u64 limit = 0;
    std::atomic<u64> used{0};
};

inline constexpr duration query_slice = milliseconds(4);

/// The queries of one event loop or apply thread. A query runs at once while the slice lasts. Later
/// ones return to the server's thread, which submits them again in turns, by fair queuing.
template <class Call>
class query_lane {
public:
    // ---- on the node's thread

    /// Returns whether a query of `turn`, or a new one if that is 0, may run now.
    bool may_run(u64 turn) noexcept {
        if (turn != 0 && begun_turn_.exchange(turn) != turn) time_left_ns_ = query_slice.ns;
        return time_left_ns_ > 0;
    }
    void spend(duration time) noexcept { time_left_ns_ -= time.ns; }
    /// Reports that the node has handled one query of a turn. Returns true for the last one.
    bool leave_turn() noexcept { return --in_turn_ == 0; }
    std::atomic<const Call*> running{nullptr};

    // ---- on the server's thread

    void enqueue(std::unique_ptr<Call> call) {
        const u64 rank = call->rank;
        queued_.emplace(rank, std::move(call));
    }
    /// Appends the next turn's queries to `calls`, unless the node has not finished the last turn.
    void begin_turn(auto& calls) {
        constexpr std::size_t turn_size_max = 512;
        if (in_turn_ != 0) return;
        const std::size_t count = in_turn_ = std::min(queued_.size(), turn_size_max);
        ++last_turn_;
        for (std::size_t each = 0; each < count; ++each)
            calls.emplace_back(std::move(queued_.extract(queued_.begin()).mapped()))->turn =
                last_turn_;
    }
    bool has_queued() const noexcept { return !queued_.empty(); }
    void discard_queued() noexcept { queued_.clear(); }

private:
    std::atomic<i64> time_left_ns_{query_slice.ns};
    std::atomic<u64> begun_turn_{0};
    std::atomic<std::size_t> in_turn_{0};
    std::multimap<u64, std::unique_ptr<Call>> queued_;
    u64 last_turn_ = 0;
};

}  // namespace detail
RAFTKIT_NAMESPACE_END
