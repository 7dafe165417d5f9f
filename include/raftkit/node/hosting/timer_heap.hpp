#pragma once
// The deadlines of a host's groups, in a binary min-heap. A table holds each node's position, so
// changing a deadline leaves no stale entry behind. Only the event loop may use the heap.

#include <vector>

#include <raftkit/node/hosting/hosted_node.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace hosting {

class timer_heap {
public:
    instant earliest() const noexcept { return timers_.empty() ? never : timers_.front().at; }

    /// Sets the deadline of `node`. The value `never` removes the node from the heap.
    void set(hosted_node& node, instant at) {
        if (node.timer_slot_ == hosted_node::no_timer) {
            if (at == never) return;
            node.timer_slot_ = allocate_slot();
            timers_.emplace_back();
            return sift({at, &node, node.timer_slot_}, timers_.size() - 1);
        }
        const u32 position = positions_[node.timer_slot_];
        if (at != never) return sift({at, &node, node.timer_slot_}, position);
        erase(position);
    }

    /// Removes and returns a node whose deadline is not after `now`, or returns null.
    hosted_node* take_due(instant now) {
        if (timers_.empty() || timers_.front().at > now) return nullptr;
        hosted_node* const node = timers_.front().node;
        erase(0);
        return node;
    }

private:
    struct timer {
        instant at;
        hosted_node* node = nullptr;
        u32 slot = 0;
    };

    u32 allocate_slot() {
        if (free_slots_.empty()) {
            positions_.push_back(0);
            return static_cast<u32>(positions_.size() - 1);
        }
        const u32 slot = free_slots_.back();
        free_slots_.pop_back();
        return slot;
    }

    // The node has probably left the CPU's caches, so nothing here waits to read from it.
    void erase(std::size_t position) {
        timers_[position].node->timer_slot_ = hosted_node::no_timer;
        free_slots_.push_back(timers_[position].slot);
        const timer last = timers_.back();
        timers_.pop_back();
        if (position != timers_.size()) sift(last, position);
    }

    // Stores `moved` in the heap, starting from the unused slot `hole`.
    void sift(timer moved, std::size_t hole) noexcept {
        while (hole > 0 && moved.at < timers_[(hole - 1) / 2].at) {
            store(timers_[(hole - 1) / 2], hole);
            hole = (hole - 1) / 2;
        }
        for (std::size_t child = 2 * hole + 1; child < timers_.size(); child = 2 * hole + 1) {
            if (child + 1 < timers_.size() && timers_[child + 1].at < timers_[child].at) ++child;
            if (moved.at <= timers_[child].at) break;
            store(timers_[child], hole);
            hole = child;
        }
        store(moved, hole);
    }
    void store(timer value, std::size_t position) noexcept {
        timers_[position] = value;
        positions_[value.slot] = static_cast<u32>(position);
    }

    std::vector<timer> timers_;
    // The positions are not stored in the nodes, where each step of sift() would miss the cache.
    std::vector<u32> positions_, free_slots_;
};

}  // namespace hosting

RAFTKIT_NAMESPACE_END
