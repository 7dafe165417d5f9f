#pragma once
// A hash table from group ids to small values, with linear probing. The order of iteration depends
// only on the sequence of insertions and erasures, so it is the same in every run of a simulation.
//
// Tables of any size keep their entries in roughly the order of their hashes. A host that looks up
// the ids in the order of another host's table therefore reads its own memory sequentially.

#include <bit>

#include <raftkit/base/detail/lean_vector.hpp>
#include <raftkit/base/ordinal.hpp>

RAFTKIT_NAMESPACE_BEGIN
namespace detail {

template <class Value>
class group_table {
public:
    /// Returns null if `id` is not in the table. An insertion or erasure invalidates the pointer.
    Value* find(u64 id) noexcept {
        if (slots_.empty()) return nullptr;
        slot& found = slots_[probe(id)];
        return found.is_used ? &found.value : nullptr;
    }

    void insert_or_assign(u64 id, const Value& value) {
        if (find(id) == nullptr && 2 * ++size_ > slots_.size()) grow();
        slots_[probe(id)] = {id, value, true};
    }

    /// Requires that `id` is in the table.
    void erase(u64 id) noexcept {
        std::size_t hole = probe(id);
        RAFTKIT_ASSERT(slots_[hole].is_used);
        // Move back each later entry that a search could no longer reach across the hole.
        for (std::size_t at = next(hole); slots_[at].is_used; at = next(at)) {
            if (((at - home(slots_[at].id)) & mask()) < ((at - hole) & mask())) continue;
            slots_[hole] = slots_[at];
            hole = at;
        }
        slots_[hole] = {};
        --size_;
    }

    /// Calls `visit(id, const Value&)` for each entry. It must not insert or erase an entry.
    template <class Visit>
    void for_each(Visit visit) const {
        for (const slot& each : slots_) {
            if (each.is_used) visit(each.id, each.value);
        }
    }

private:
    struct slot {
        u64 id = 0;
        [[no_unique_address]] Value value{};  // `is_used` may occupy its padding.
        bool is_used = false;
    };

    std::size_t mask() const noexcept { return slots_.size() - 1; }
    std::size_t next(std::size_t at) const noexcept { return (at + 1) & mask(); }
    std::size_t home(u64 id) const noexcept {
        const u64 hash = (id ^ (id >> 32U)) * 0x9e3779b97f4a7c15ULL;
        return static_cast<std::size_t>(hash >> std::countl_zero(u64{mask()}));
    }
    // Returns the slot that holds `id`, or the empty slot where it belongs.
    std::size_t probe(u64 id) const noexcept {
        std::size_t at = home(id);
        while (slots_[at].is_used && slots_[at].id != id) at = next(at);
        return at;
    }
    void grow() {
        lean_vector<slot> old;
        old.swap(slots_);
        slots_.resize(old.empty() ? 16 : 2 * old.size());
        for (const slot& each : old) {
            if (each.is_used) slots_[probe(each.id)] = each;
        }
    }

    lean_vector<slot> slots_;
    std::size_t size_ = 0;
};

}  // namespace detail
RAFTKIT_NAMESPACE_END
