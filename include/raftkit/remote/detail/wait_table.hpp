#pragma once
// The queries that have no answer yet, by the hash of their group and key. A collision only makes a
// query run once more. Thread-safe.
//
// Invariant: a query enters on the thread that applies its group's entries, directly after it has
// run, so it misses no signal.

#include <atomic>
#include <mutex>
#include <string_view>
#include <unordered_map>

#include <raftkit/remote/detail/handoff_queue.hpp>

RAFTKIT_NAMESPACE_BEGIN
namespace detail {

inline u64 wait_hash_of(const void* group, std::string_view key) noexcept {
    return std::hash<std::string_view>()(key) ^ std::hash<const void*>()(group);
}

template <class Call>
class wait_table {
public:
    /// Released calls go to `released`, which must stay open until close() has returned.
    explicit wait_table(handoff_queue<Call>& released) noexcept : released_(released) {}

    bool empty() const noexcept { return is_empty_.load(std::memory_order_relaxed); }

    /// Returns false if the table is closed. The caller then still owns `call`.
    bool add(u64 hash, Call& call) {
        const std::lock_guard hold(mutex_);
        if (is_closed_) return false;
        calls_.emplace(hash, &call);
        is_empty_ = false;
        return true;
    }
    void release(u64 hash) {
        const std::lock_guard hold(mutex_);
        for (auto [next, end] = calls_.equal_range(hash); next != end; next = calls_.erase(next))
            released_.push(next->second);
    }
    void release_if(const auto& matches) {
        const std::lock_guard hold(mutex_);
        std::erase_if(calls_, [&](const auto& each) {
            return matches(*each.second) && released_.push(each.second);
        });
        is_empty_ = calls_.empty();
    }
    void close() {
        is_closed_ = true;
        release_if([](const Call&) { return true; });
    }

private:
    handoff_queue<Call>& released_;
    std::mutex mutex_;
    std::unordered_multimap<u64, Call*> calls_;
    std::atomic<bool> is_empty_{true}, is_closed_{false};
};

}  // namespace detail
RAFTKIT_NAMESPACE_END
