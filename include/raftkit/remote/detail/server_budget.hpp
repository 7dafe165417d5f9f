#pragma once
// The memory and the time that the clients of one command server share.
//
// Invariant: one client takes at most half of a byte_budget, plus one message. Between two turns,
// queries use a thread for at most `query_slice`, plus one call of answer().

#include <algorithm>
#include <atomic>
#include <map>
#include <memory>
#include <utility>

#include <raftkit/base/instant.hpp>

RAFTKIT_NAMESPACE_BEGIN
namespace detail {

/// The first half is open to every client, and the second is divided evenly. Thread-safe.
struct byte_budget {
    /// `reserved` counts in addition to `used`.
    bool admits(u64 of_client, u64 clients, u64 reserved = 0) const noexcept {
        const u64 now = used.load(std::memory_order_relaxed) + reserved;
        return now < limit / 2 || (now < limit && of_client * clients < limit / 2);
    }
    u64 limit = 0;
    std::atomic<u64> used{0};
};

inline constexpr duration query_slice = milliseconds(4);

/// The queries of one event loop or apply thread. A query runs at once while the slice lasts. Later
/// ones return to the server's thread, which submits them again in turns, by fair queuing.
template <class Call, class Client>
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

    /// Returns the query that has been running since the previous call, or null.
    const Call* long_running() noexcept {
        const Call* const now = running.load(std::memory_order_acquire);
        return std::exchange(was_running_, now) == now ? now : nullptr;
    }
    void enqueue(std::unique_ptr<Call> call) {
        client_queue& own = clients_[call->sender->connection_id];
        if (own.calls.empty()) {
            // An idle client earns no credit, and keeps at most a second of its debt.
            const i64 debt = own.sender ? own.used_ns() - least_used_ns_ : 0;
            own.sender = call->sender;
            own.offset_ns = least_used_ns_ + std::clamp<i64>(debt, 0, seconds(1).ns) -
                            own.sender->all_queries_ns;
        }
        // A query that missed its turn keeps its place. One that has run goes to the back.
        if (call->place == 0) call->place = ++last_place_;
        const u64 place = call->place;
        own.calls.emplace(place, std::move(call));
        ++queued_;
    }
    /// Appends the next turn's queries to `calls`, unless the node has not finished the last turn.
    /// The client that has used the least time comes first.
    void begin_turn(auto& calls) {
        constexpr std::size_t turn_size_max = 512;
        if (in_turn_ != 0 || queued_ == 0) return;
        std::erase_if(clients_, [this](const auto& entry) {
            const client_queue& each = entry.second;
            return each.calls.empty() && (each.sender->is_gone || each.used_ns() <= least_used_ns_);
        });
        std::multimap<i64, client_queue*> by_use;
        for (auto& [id, each] : clients_) {
            if (!each.calls.empty()) by_use.emplace(each.used_ns(), &each);
        }
        least_used_ns_ = by_use.begin()->first;
        ++last_turn_;
        for (; queued_ != 0 && in_turn_ < turn_size_max; --queued_, ++in_turn_) {
            auto next = by_use.extract(by_use.begin());
            auto& queue = next.mapped()->calls;
            Call& call = *calls.emplace_back(std::move(queue.extract(queue.begin()).mapped()));
            call.turn = last_turn_;
            next.key() += call.sender->query_ns;
            if (!queue.empty()) by_use.insert(std::move(next));
        }
    }
    bool has_queued() const noexcept { return queued_ != 0; }
    void discard_queued() noexcept { clients_.clear(); }

private:
    struct client_queue {
        i64 used_ns() const noexcept { return sender->all_queries_ns + offset_ns; }
        std::shared_ptr<const Client> sender;
        std::map<u64, std::unique_ptr<Call>> calls;  // By Call::place.
        i64 offset_ns = 0;  // Makes the total time of the client's queries comparable.
    };

    std::atomic<i64> time_left_ns_{query_slice.ns};
    std::atomic<u64> begun_turn_{0};
    std::atomic<std::size_t> in_turn_{0};
    std::map<u64, client_queue> clients_;
    const Call* was_running_ = nullptr;
    i64 least_used_ns_ = 0;
    u64 queued_ = 0, last_turn_ = 0, last_place_ = 0;
};

}  // namespace detail
RAFTKIT_NAMESPACE_END
