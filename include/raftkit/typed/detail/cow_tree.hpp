#pragma once
// A sequence of elements in a copy-on-write B+ tree. The caller keeps the sequence sorted.
//
// A write descends once from the root. On the way, it copies the nodes that are shared, and splits
// or widens the nodes that the write could overflow or underflow. The tree is valid after each
// step, so a failed allocation loses nothing.

#include <array>
#include <cstddef>
#include <iterator>
#include <memory>
#include <utility>

#include <raftkit/typed/detail/cow_node.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace detail::cow {

// A reference that is kept across a write to its element sees the old value only while a snapshot
// shares that element, so replicas could diverge. Under AddressSanitizer, every write therefore
// replaces its element, and the sanitizer reports the use of such a reference.
inline constexpr bool writes_in_place = RAFTKIT_DETAIL_ASAN == 0;

/// The slot of an element's ancestor on each level, and 0 above the root.
using path = std::array<u8, levels_max>;

template <class Value>
class tree {
    using node = cow::node<Value>;

public:
    class iterator;

    tree() noexcept = default;
    tree(const tree& other) noexcept : root_(other.root_), size_(other.size_) {
        if (root_ != nullptr) root_->references.add();
    }
    tree(tree&& other) noexcept { swap(other); }
    tree& operator=(tree other) noexcept {
        swap(other);
        return *this;
    }
    ~tree() { node::release(root_); }
    void swap(tree& other) noexcept {
        std::swap(root_, other.root_);
        std::swap(size_, other.size_);
        invalidate_iterators();
        other.invalidate_iterators();
    }

    std::size_t size() const noexcept { return size_; }
    bool has_shared_root() const noexcept {
        return root_ != nullptr && !root_->references.is_unique();
    }
    iterator begin() const noexcept { return root_ != nullptr ? iterator_at({}) : end(); }
    iterator end() const noexcept { return iterator(this, nullptr, {}); }
    /// Requires: the tree is not empty.
    const Value& back() const noexcept { return root_->last()->value; }
    /// Returns the first element that is not `before`. All that are must precede the others.
    template <class Predicate>
    iterator partition_point(const Predicate& before) const {
        iterator found = end();
        if (root_ == nullptr || before(back())) return found;
        for (node* at = root_;;) {
            // The last element of this node is already known not to be `before`.
            const u32 slot = at->partition_point(at->width - 1, before);
            found.path_[at->level] = static_cast<u8>(slot);
            found.leaf_ = at;
            if (at->level == 0) return found;
            at = at->children()[slot];
        }
    }

    /// Inserts an element before `next`, and returns its position.
    iterator insert(const iterator& next, element_ptr<Value> added);
    /// Removes an element, and returns the position of the next one.
    iterator erase(const iterator& target);
    /// Returns the value at `target` for writing, or null if the element must be replaced.
    Value* unique_value(const iterator& target) {
        element<Value>* found = unshare_path(target)->elements[target.path_[0]];
        if (!writes_in_place) return nullptr;
        return found->references.is_unique() ? std::addressof(found->value) : nullptr;
    }
    /// Replaces the element at `target`, and returns the old one.
    element_ptr<Value> replace(const iterator& target, element_ptr<Value> added) {
        element<Value>*& held = unshare_path(target)->elements[target.path_[0]];
        element<Value>* old = std::exchange(held, added.detach());
        replace_separator(target.path_, old, held);
        return element_ptr<Value>(old);
    }

    /// Returns the address of the root of the tree to which `any` belongs.
    static const void* root_of(const iterator& any) noexcept { return any.tree_->root_; }
    /// Advances two iterators, which refer to one shared element, past the largest subtree that
    /// contains the element in both trees. Without such a subtree, they advance by one element.
    static void skip_shared(iterator& a, iterator& b) noexcept {
        const u32 top = std::min(a.tree_->root_->level, b.tree_->root_->level);
        u32 level = 0;
        while (level <= top && a.tree_->node_at(a.path_, level) == b.tree_->node_at(b.path_, level))
            ++level;
        a.advance(level);
        b.advance(level);
    }

private:
    void invalidate_iterators() noexcept { shape_version_ = ++version_; }
    node* node_at(const path& to, u32 level) const noexcept {
        node* at = root_;
        while (at->level != level) at = at->children()[to[at->level]];
        return at;
    }
    iterator iterator_at(const path& to) const noexcept {
        return iterator(this, node_at(to, 0), to);
    }
    /// Points the lower levels of `to` at the last element under `top`, and returns its leaf.
    static node* descend_to_last(node* top, path& to) noexcept {
        for (node* at = top;; at = at->children()[at->width - 1]) {
            to[at->level] = static_cast<u8>(at->width - 1);
            if (at->level == 0) return at;
        }
    }
    const path& path_of(const iterator& target) const noexcept {
        RAFTKIT_ASSERT(target.tree_ == this);
        target.check_dereferenceable();
        return target.path_;
    }
    node* unshare_path(const iterator& target) {
        const path& to = path_of(target);
        ++version_;
        node* at = node::unshare(root_);
        while (at->level != 0) at = node::unshare(at->children()[to[at->level]]);
        return at;
    }
    /// Updates the branches along an unshared path that have `old` as the last element of a child.
    void replace_separator(const path& to, const element<Value>* old,
                           element<Value>* last) noexcept {
        for (node* at = root_; at->level != 0; at = at->children()[to[at->level]]) {
            if (at->elements[to[at->level]] == old) at->elements[to[at->level]] = last;
        }
    }
    node* split(node* parent, node* full, path& to, bool appends);
    static void widen_child(node& parent, path& to);

    node* root_ = nullptr;  // null if the tree is empty
    std::size_t size_ = 0;
    // Every write increments `version_`. `shape_version_` is its value after the last write that
    // changed the paths of elements.
    u64 version_ = 0, shape_version_ = 0;
};

// Whether a write copies a leaf depends on the snapshots in progress, which differ between
// replicas. The validity of an iterator must not depend on that, so an iterator is a path, and its
// pointer to the leaf is only a cache.
template <class Value>
class tree<Value>::iterator {
public:
    using iterator_category = std::bidirectional_iterator_tag;
    using value_type = Value;
    using difference_type = std::ptrdiff_t;
    using pointer = const Value*;
    using reference = const Value&;

    iterator() noexcept = default;

    reference operator*() const noexcept { return leaf()->elements[path_[0]]->value; }
    pointer operator->() const noexcept { return std::addressof(**this); }
    iterator& operator++() noexcept {
        if (path_[0] + 1U < leaf()->width) {
            ++path_[0];
        } else {
            advance(1);
            if (leaf_ != nullptr) leaf_->prefetch_elements();
        }
        return *this;
    }
    iterator& operator--() noexcept {
        RAFTKIT_ASSERT(tree_->root_ != nullptr);
        if (leaf_ == nullptr) {
            leaf_ = descend_to_last(tree_->root_, path_);
        } else {
            leaf_ = leaf();
            u32 level = 0;
            for (; path_[level] == 0; ++level) RAFTKIT_ASSERT(level < tree_->root_->level);
            --path_[level];
            if (level != 0) leaf_ = descend_to_last(tree_->node_at(path_, level - 1), path_);
        }
        version_ = tree_->version_;
        return *this;
    }
    iterator operator++(int) noexcept { return std::exchange(*this, ++iterator(*this)); }
    iterator operator--(int) noexcept { return std::exchange(*this, --iterator(*this)); }
    friend bool operator==(const iterator& a, const iterator& b) noexcept {
        if (a.leaf_ == nullptr || b.leaf_ == nullptr) return a.leaf_ == b.leaf_;
        a.check_dereferenceable();
        b.check_dereferenceable();
        return a.path_ == b.path_;
    }

private:
    friend tree;
    iterator(const tree* owner, node* at, const path& to) noexcept
        : tree_(owner), leaf_(at), version_(owner->version_), path_(to) {}

    // The names of the conditions appear in the message of a failed assertion.
    void check_dereferenceable() const noexcept {
        const bool iterator_is_not_end = leaf_ != nullptr;
        RAFTKIT_ASSERT(iterator_is_not_end);
        const bool iterator_was_obtained_after_last_insert_or_erase =
            version_ >= tree_->shape_version_;
        RAFTKIT_ASSERT(iterator_was_obtained_after_last_insert_or_erase);
    }
    node* leaf() const noexcept {
        if (leaf_ != nullptr && version_ == tree_->version_) return leaf_;
        check_dereferenceable();
        return tree_->node_at(path_, 0);
    }
    /// Moves to the first element after the current slot on `level`.
    void advance(u32 level) noexcept {
        for (; level <= tree_->root_->level; ++level) {
            if (path_[level] + 1U >= tree_->node_at(path_, level)->width) continue;
            ++path_[level];
            std::fill_n(path_.begin(), level, u8{0});
            *this = tree_->iterator_at(path_);
            return;
        }
        *this = tree_->end();
    }

    const tree* tree_ = nullptr;
    node* leaf_ = nullptr;  // null at the end
    u64 version_ = 0;
    path path_{};
};

template <class Value>
auto tree<Value>::insert(const iterator& next, element_ptr<Value> added) -> iterator {
    const bool appends = next == end();
    path to = appends ? path{} : path_of(next);
    if (root_ == nullptr) {
        root_ = node::make(0);
    } else if (appends) {
        descend_to_last(root_, to);
        ++to[0];
    }
    invalidate_iterators();
    node* at = nullptr;
    do {
        node* child = node::unshare(at == nullptr ? root_ : at->children()[to[at->level]]);
        at = child->width == width_max ? split(at, child, to, appends) : child;
    } while (at->level != 0);
    at->open_gap(to[0], 1);
    at->elements[to[0]] = added.detach();
    ++size_;
    if (appends) replace_separator(to, root_->last(), at->last());
    return iterator(this, at, to);
}

// Splits `full`, whose `parent` is null if it is the root. Adjusts `to`, and returns the half to
// which it leads. An append leaves the left half almost full, so sorted input gives dense nodes.
template <class Value>
auto tree<Value>::split(node* parent, node* full, path& to, bool appends) -> node* {
    const u32 level = full->level, kept = appends ? width_max - 2 : width_max / 2;
    RAFTKIT_ASSERT(level + 1 < levels_max);
    tree spare;  // Frees the new sibling if the allocation of a new root fails.
    spare.root_ = node::make(level);
    if (parent == nullptr) {
        root_ = parent = node::make(level + 1);
        parent->insert_child(0, full);
    }
    node* right = std::exchange(spare.root_, nullptr);
    full->redistribute(*right, kept);
    parent->elements[to[level + 1]] = full->last();
    parent->insert_child(to[level + 1] + 1U, right);
    if (to[level] < kept) return full;
    to[level] = static_cast<u8>(to[level] - kept);
    ++to[level + 1];
    return right;
}

template <class Value>
auto tree<Value>::erase(const iterator& target) -> iterator {
    path to = path_of(target);
    if (size_ == 1) {
        *this = tree();
        return end();
    }
    invalidate_iterators();
    node* at = node::unshare(root_);
    while (at->level != 0) {
        if (at->children()[to[at->level]]->width <= width_min) widen_child(*at, to);
        at = node::unshare(at->children()[to[at->level]]);
        if (root_->width == 1) {
            root_->width = 0;
            node::release(std::exchange(root_, at));
        }
    }
    element<Value>* old = at->elements[to[0]];
    const element_ptr<Value> erased(old);
    at->close_gap(to[0], 1);
    --size_;
    iterator next(this, at, to);
    if (to[0] == at->width) {
        replace_separator(to, old, at->last());
        next.advance(1);
    }
    return next;
}

// Merges the child to which `to` leads with a sibling, or evens out the two, and adjusts `to`.
template <class Value>
void tree<Value>::widen_child(node& parent, path& to) {
    u8& child = to[parent.level];
    u8& slot = to[parent.level - 1];
    const u32 first = child == 0 ? 0 : child - 1U;
    node* left = node::unshare(parent.children()[first]);
    node* right = node::unshare(parent.children()[first + 1]);
    const u32 total = left->width + right->width;
    const u32 offset = slot + (child == first ? 0 : left->width);
    left->redistribute(*right, total <= width_max ? total : total / 2);
    parent.elements[first] = left->last();
    if (right->width == 0) {
        parent.close_gap(first + 1, 1);
        node::release(right);
    }
    const bool is_left = offset < left->width;
    child = static_cast<u8>(is_left ? first : first + 1);
    slot = static_cast<u8>(is_left ? offset : offset - left->width);
}

}  // namespace detail::cow

RAFTKIT_NAMESPACE_END
