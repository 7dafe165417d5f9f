#pragma once
// The reference-counted nodes and elements of the B+ tree behind typed::cow_map and typed::cow_set.
//
//   branch   elements [ c | f ]      borrowed: the last element under each child
//            children [ * | * ]
//                      /     \_____
//   leaves   [ a | b | c ]   [ d | e | f ]      owned: each element is a separate allocation
//
// Nodes hold only pointers. Copying a node therefore copies no key or value, and two trees have the
// same pointer for every element that neither has changed. Only its sole owner modifies an object.

#include <algorithm>
#include <atomic>
#include <cstddef>
#include <utility>

#include <raftkit/base/assert.hpp>
#include <raftkit/base/ordinal.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace detail::cow {

inline constexpr u32 width_max = 32;
/// The root and the last node of each level may be narrower, but a branch has at least two
/// children. The distance from half of `width_max` keeps splits and merges from alternating.
inline constexpr u32 width_min = 12;
/// A tree with more levels would have more than 10^17 elements.
inline constexpr u32 levels_max = 16;
static_assert(width_min < width_max / 2 && width_max < 255);

class reference_count {
public:
    void add() noexcept { count_.fetch_add(1, std::memory_order_relaxed); }
    /// Returns true if the caller held the last reference.
    bool drop() noexcept {
        return is_unique() || count_.fetch_sub(1, std::memory_order_acq_rel) == 1;
    }
    /// The acquire orders the caller's writes after the reads of every former owner.
    bool is_unique() const noexcept { return count_.load(std::memory_order_acquire) == 1; }

private:
    std::atomic<std::size_t> count_{1};
};

template <class Value>
struct element {
    template <class... Argument>
    explicit element(std::in_place_t /*tag*/, Argument&&... arguments)
        : value(std::forward<Argument>(arguments)...) {}

    reference_count references;
    Value value;
};

/// Owns one reference to an element, or nothing.
template <class Value>
class element_ptr {
public:
    explicit element_ptr(element<Value>* adopted = nullptr) noexcept : held_(adopted) {}
    element_ptr(element_ptr&& other) noexcept : held_(other.detach()) {}
    ~element_ptr() {
        if (held_ != nullptr && held_->references.drop()) delete held_;
    }
    template <class... Argument>
    static element_ptr make(Argument&&... arguments) {
        return element_ptr(new element<Value>(std::in_place, std::forward<Argument>(arguments)...));
    }

    Value& operator*() const noexcept { return held_->value; }
    element<Value>* detach() noexcept { return std::exchange(held_, nullptr); }

private:
    element<Value>* held_;
};

template <class Value>
struct branch;

/// A leaf, or the first part of a branch. Functions that modify a node require its sole owner.
template <class Value>
struct node {
    static node* make(u32 level) {
        node* made = level == 0 ? new node : new branch<Value>;
        made->level = level;
        return made;
    }
    /// Drops one reference. The recursion is at most `levels_max` deep.
    static void release(node* target) noexcept {
        if (target == nullptr || !target->references.drop()) return;
        if (target->level == 0) {
            target->prefetch_elements();
            for (u32 slot = 0; slot < target->width; ++slot)
                const element_ptr<Value> dropped(target->elements[slot]);
            delete target;
        } else {
            for (u32 slot = 0; slot < target->width; ++slot) release(target->children()[slot]);
            delete static_cast<branch<Value>*>(target);
        }
    }
    /// Replaces `link` with a copy if the node is shared, and returns the node.
    static node* unshare(node*& link) {
        if (!link->references.is_unique()) release(std::exchange(link, link->clone()));
        return link;
    }

    node** children() noexcept { return static_cast<branch<Value>*>(this)->links; }
    element<Value>* last() const noexcept { return elements[width - 1]; }
    void prefetch_elements() const noexcept {
        for (u32 slot = 0; slot < width; ++slot) __builtin_prefetch(elements[slot]);
    }

    /// Returns the first of `count` slots whose value is not `before`, or else `count`.
    template <class Predicate>
    u32 partition_point(u32 count, const Predicate& before) const {
        // The two lowest levels of a large tree are rarely in the cache. Prefetching overlaps the
        // cache misses that the search would otherwise take one after the other.
        if (level <= 1) prefetch_elements();
        u32 first = 0;
        while (count != 0) {
            const u32 half = count / 2;
            const bool is_before = before(std::as_const(elements[first + half]->value));
            first += is_before ? count - half : 0;
            count = half;
        }
        return first;
    }

    /// Inserts `count` uninitialized slots at `first`.
    void open_gap(u32 first, u32 count) noexcept {
        RAFTKIT_ASSERT(width + count <= width_max);
        std::copy_backward(elements + first, elements + width, elements + width + count);
        if (level != 0)
            std::copy_backward(children() + first, children() + width, children() + width + count);
        width += count;
    }
    /// Removes `count` slots at `first`, without dropping their references.
    void close_gap(u32 first, u32 count) noexcept {
        std::copy(elements + first + count, elements + width, elements + first);
        if (level != 0)
            std::copy(children() + first + count, children() + width, children() + first);
        width -= count;
    }
    void insert_child(u32 slot, node* child) noexcept {
        open_gap(slot, 1);
        children()[slot] = child;
        elements[slot] = child->last();
    }
    /// Moves slots between this node and its `right` sibling until this node has `new_width`.
    void redistribute(node& right, u32 new_width) noexcept {
        RAFTKIT_ASSERT(new_width != width);
        const u32 old_width = width;
        if (new_width < old_width) {
            right.insert_slots(0, *this, new_width, old_width - new_width);
            width = new_width;
        } else {
            insert_slots(old_width, right, 0, new_width - old_width);
            right.close_gap(0, new_width - old_width);
        }
    }

    reference_count references;
    u32 width = 0;
    u32 level = 0;  // 0 for a leaf
    element<Value>* elements[width_max]{};

private:
    void insert_slots(u32 slot, node& source, u32 first, u32 count) noexcept {
        open_gap(slot, count);
        std::copy_n(source.elements + first, count, elements + slot);
        if (level != 0) std::copy_n(source.children() + first, count, children() + slot);
    }
    node* clone() {
        node* copy = make(level);
        copy->insert_slots(0, *this, 0, width);
        for (u32 slot = 0; slot < width; ++slot)
            (level == 0 ? elements[slot]->references : children()[slot]->references).add();
        return copy;
    }
};

template <class Value>
struct branch : node<Value> {
    node<Value>* links[width_max]{};
};

}  // namespace detail::cow

RAFTKIT_NAMESPACE_END
