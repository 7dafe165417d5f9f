#pragma once
// Passes objects from any thread to the thread of a connection_set, with one wake-up per batch.

#include <mutex>
#include <utility>
#include <vector>

#include <raftkit/remote/detail/connection_set.hpp>

RAFTKIT_NAMESPACE_BEGIN
namespace detail {

template <class Item>
class handoff_queue {
public:
    /// Returns false if the queue is closed. The caller then still owns `item`.
    bool push(Item* item) {
        const std::lock_guard hold(mutex_);
        if (closed_) return false;
        items_.push_back(item);
        if (sleeper_ != nullptr) std::exchange(sleeper_, nullptr)->wake();
        return true;
    }
    /// Calls `sockets.wait(deadline)`, which returns early if there are items.
    const std::vector<connection*>& wait(connection_set& sockets, instant deadline) {
        std::unique_lock hold(mutex_);
        if (!items_.empty()) deadline = {};
        if (items_.empty()) sleeper_ = &sockets;
        hold.unlock();
        const std::vector<connection*>& changed = sockets.wait(deadline);
        hold.lock();
        sleeper_ = nullptr;
        return changed;
    }
    /// Removes and returns the items, oldest first. The result is valid until the next call.
    const std::vector<Item*>& take(bool close = false) {
        const std::lock_guard hold(mutex_);
        closed_ |= close;
        taken_.clear();
        taken_.swap(items_);
        return taken_;
    }

private:
    std::mutex mutex_;
    std::vector<Item*> items_, taken_;
    connection_set* sleeper_ = nullptr;
    bool closed_ = false;
};

}  // namespace detail
RAFTKIT_NAMESPACE_END
