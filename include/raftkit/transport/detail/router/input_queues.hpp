#pragma once
// The queues in which messages and events wait until their groups are polled. All queues are linked
// lists in one pool, so an idle group holds no memory and a busy host allocates none.

#include <utility>

#include <raftkit/base/detail/lean_vector.hpp>
#include <raftkit/transport/detail/router/group_input.hpp>

RAFTKIT_NAMESPACE_BEGIN
namespace detail {

class input_queues {
    static constexpr u32 none = ~u32{0};

public:
    /// The queue of one group.
    struct queue {
        u32 first = none, last = none;
        bool empty() const noexcept { return first == none; }
    };

    void push_back(queue& into, group_input&& input) {
        const u32 added = allocate(std::move(input), none);
        (into.empty() ? into.first : nodes_[into.last].next) = added;
        into.last = added;
    }
    void push_front(queue& into, group_input&& input) {
        const u32 added = allocate(std::move(input), into.first);
        if (into.empty()) into.last = added;
        into.first = added;
    }
    /// Moves the first input to `into`. Returns false if the queue is empty.
    bool pop_front(queue& from, group_input& into) noexcept {
        if (from.empty()) return false;
        node& first = nodes_[from.first];
        bytes_ -= size_of(first.input);
        into = std::move(first.input);
        from.first = std::exchange(first.next, std::exchange(free_, from.first));
        return true;
    }

    /// Returns the size of all queued inputs, including the bytes that they borrow.
    u64 bytes() const noexcept { return bytes_; }

private:
    struct node {
        group_input input;
        u32 next = none;
    };

    static u64 size_of(const group_input& input) noexcept {
        return bytes_per_input + input.keep.size();
    }
    u32 allocate(group_input&& input, u32 next) {
        if (free_ == none) {
            free_ = static_cast<u32>(nodes_.size());
            nodes_.emplace_back();
        }
        bytes_ += size_of(input);
        node& taken = nodes_[free_];
        taken.input = std::move(input);
        return std::exchange(free_, std::exchange(taken.next, next));
    }

    // This is about sizeof(node), but equal on all platforms so that simulations agree.
    static constexpr u64 bytes_per_input = 160;

    lean_vector<node> nodes_;
    u32 free_ = none;
    u64 bytes_ = 0;
};

}  // namespace detail
RAFTKIT_NAMESPACE_END
