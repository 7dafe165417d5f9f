#pragma once
// A hash table from group ids to groups, with linear probing. The router looks up every frame and
// every batched heartbeat in it. The order of iteration depends only on the sequence of insertions
// and erasures, so it is the same in every run of a simulation.

#include <raftkit/base/detail/lean_vector.hpp>
#include <raftkit/base/ordinal.hpp>

RAFTKIT_NAMESPACE_BEGIN
namespace detail {

template <class Group>
class group_table {
public:
    /// Returns null if `id` is not in the table.
    Group* find(u64 id) const noexcept {
        return slots_.empty() ? nullptr : slots_[probe(id)].group;
    }

    /// Requires that `id` is not in the table.
    void insert(u64 id, Group& group) {
        if (2 * ++size_ > slots_.size()) grow();
        slots_[probe(id)] = {id, &group};
    }

    /// Requires that `id` is in the table.
    void erase(u64 id) noexcept {
        std::size_t hole = probe(id);
        RAFTKIT_ASSERT(slots_[hole].group != nullptr);
        // Move back each later entry that a search could no longer reach across the hole.
        for (std::size_t at = next(hole); slots_[at].group != nullptr; at = next(at)) {
            if (((at - home(slots_[at].id)) & mask()) < ((at - hole) & mask())) continue;
            slots_[hole] = slots_[at];
            hole = at;
        }
        slots_[hole] = {};
        --size_;
    }

    /// Calls `visit(Group&)` for each group. It must not change the table.
    template <class Visit>
    void for_each(Visit visit) const {
        for (const slot& each : slots_) {
            if (each.group != nullptr) visit(*each.group);
        }
    }

private:
    struct slot {
        u64 id = 0;
        Group* group = nullptr;
    };

    std::size_t mask() const noexcept { return slots_.size() - 1; }
    std::size_t next(std::size_t at) const noexcept { return (at + 1) & mask(); }
    std::size_t home(u64 id) const noexcept {
        return static_cast<std::size_t>(((id ^ (id >> 32U)) * 0x9e3779b97f4a7c15ULL) >> 32U) &
               mask();
    }
    // Returns the slot that holds `id`, or the empty slot where it belongs.
    std::size_t probe(u64 id) const noexcept {
        std::size_t at = home(id);
        while (slots_[at].group != nullptr && slots_[at].id != id) at = next(at);
        return at;
    }
    void grow() {
        lean_vector<slot> old;
        old.swap(slots_);
        slots_.resize(old.empty() ? 16 : 2 * old.size());
        for (const slot& each : old) {
            if (each.group != nullptr) slots_[probe(each.id)] = each;
        }
    }

    lean_vector<slot> slots_;
    std::size_t size_ = 0;
};

}  // namespace detail
RAFTKIT_NAMESPACE_END
