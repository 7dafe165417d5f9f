#pragma once
// The members that typed::cow_map and typed::cow_set have in common. Unless a comment says
// otherwise, each behaves like the member of std::map or std::set with the same name.

#include <algorithm>
#include <compare>
#include <cstddef>
#include <cstdint>
#include <initializer_list>
#include <iterator>
#include <memory>
#include <type_traits>
#include <utility>

#include <raftkit/typed/detail/cow_tree.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace detail::cow {

template <class Other, class Compare>
concept comparable_by = requires { typename Compare::is_transparent; };

/// Compares like the standard containers, which fall back on `<` for a type without `<=>`.
struct three_way {
    template <class T>
        requires requires(const T& value) { value < value; }
    auto operator()(const T& a, const T& b) const {
        if constexpr (std::three_way_comparable<T>) {
            return a <=> b;
        } else {
            if (a < b) return std::weak_ordering::less;
            return b < a ? std::weak_ordering::greater : std::weak_ordering::equivalent;
        }
    }
};

template <class Key, class Value, class Compare>
class container {
public:
    using key_type = Key;
    using value_type = Value;
    using key_compare = Compare;
    using size_type = std::size_t;
    using difference_type = std::ptrdiff_t;
    using reference = const Value&;
    using const_reference = const Value&;
    using pointer = const Value*;
    using const_pointer = const Value*;
    /// A constant bidirectional iterator. Adding or removing an element invalidates every iterator
    /// except end(), as does assigning, moving or swapping the container. Using an invalidated
    /// iterator fails an assertion.
    using iterator = typename tree<Value>::iterator;
    using const_iterator = iterator;
    using reverse_iterator = std::reverse_iterator<iterator>;
    using const_reverse_iterator = reverse_iterator;

    container() = default;
    explicit container(const Compare& compare) : compare_(compare) {}
    template <std::input_iterator Input>
    container(Input first, Input last, const Compare& compare = Compare()) : compare_(compare) {
        insert(first, last);
    }
    container(std::initializer_list<Value> values, const Compare& compare = Compare())
        : container(values.begin(), values.end(), compare) {}

    iterator begin() const noexcept { return tree_.begin(); }
    iterator end() const noexcept { return tree_.end(); }
    iterator cbegin() const noexcept { return begin(); }
    iterator cend() const noexcept { return end(); }
    reverse_iterator rbegin() const noexcept { return reverse_iterator(end()); }
    reverse_iterator rend() const noexcept { return reverse_iterator(begin()); }
    reverse_iterator crbegin() const noexcept { return rbegin(); }
    reverse_iterator crend() const noexcept { return rend(); }

    [[nodiscard]] bool empty() const noexcept { return size() == 0; }
    size_type size() const noexcept { return tree_.size(); }
    size_type max_size() const noexcept { return PTRDIFF_MAX / sizeof(element<Value>); }
    Compare key_comp() const { return compare_; }

    iterator find(const Key& key) const { return find_key(key); }
    template <comparable_by<Compare> Other>
    iterator find(const Other& key) const {
        return find_key(key);
    }
    bool contains(const Key& key) const { return find_key(key) != end(); }
    template <comparable_by<Compare> Other>
    bool contains(const Other& key) const {
        return find_key(key) != end();
    }
    size_type count(const Key& key) const { return contains(key) ? 1 : 0; }
    template <comparable_by<Compare> Other>
    size_type count(const Other& key) const {
        return static_cast<size_type>(std::distance(first_not_below(key), first_above(key)));
    }
    iterator lower_bound(const Key& key) const { return first_not_below(key); }
    template <comparable_by<Compare> Other>
    iterator lower_bound(const Other& key) const {
        return first_not_below(key);
    }
    iterator upper_bound(const Key& key) const { return first_above(key); }
    template <comparable_by<Compare> Other>
    iterator upper_bound(const Other& key) const {
        return first_above(key);
    }
    std::pair<iterator, iterator> equal_range(const Key& key) const {
        return {first_not_below(key), first_above(key)};
    }
    template <comparable_by<Compare> Other>
    std::pair<iterator, iterator> equal_range(const Other& key) const {
        return {first_not_below(key), first_above(key)};
    }

    std::pair<iterator, bool> insert(const Value& value) {
        return emplace_if_absent(key_of(value), value);
    }
    std::pair<iterator, bool> insert(Value&& value) {
        const Key& key = key_of(value);
        return emplace_if_absent(key, std::move(value));
    }
    iterator insert(iterator /*hint*/, const Value& value) { return insert(value).first; }
    iterator insert(iterator /*hint*/, Value&& value) { return insert(std::move(value)).first; }
    template <std::input_iterator Input>
    void insert(Input first, Input last) {
        for (; first != last; ++first) emplace(*first);
    }
    void insert(std::initializer_list<Value> values) { insert(values.begin(), values.end()); }
    template <class... Argument>
    std::pair<iterator, bool> emplace(Argument&&... arguments) {
        auto added = element_ptr<Value>::make(std::forward<Argument>(arguments)...);
        const iterator next = first_not_below(key_of(*added));
        if (matches(next, key_of(*added))) return {next, false};
        return {tree_.insert(next, std::move(added)), true};
    }
    /// Ignores the hint. Every insertion after the last element takes only one comparison.
    template <class... Argument>
    iterator emplace_hint(iterator /*hint*/, Argument&&... arguments) {
        return emplace(std::forward<Argument>(arguments)...).first;
    }

    /// Removes an element, and returns a valid iterator to the next one.
    iterator erase(iterator target) { return tree_.erase(target); }
    iterator erase(iterator first, iterator last) {
        for (auto left = std::distance(first, last); left != 0; --left) first = erase(first);
        return first;
    }
    size_type erase(const Key& key) {
        const iterator found = find_key(key);
        if (found == end()) return 0;
        erase(found);
        return 1;
    }
    /// Removes the elements that satisfy `predicate`, and returns their number.
    template <class Predicate>
    friend size_type erase_if(container& all, Predicate predicate) {
        const size_type old_size = all.size();
        for (iterator at = all.begin(); at != all.end();)
            at = predicate(*at) ? all.erase(at) : std::next(at);
        return old_size - all.size();
    }
    void clear() noexcept { tree_ = {}; }
    void swap(container& other) noexcept(std::is_nothrow_swappable_v<Compare>) {
        using std::swap;
        swap(compare_, other.compare_);
        tree_.swap(other.tree_);
    }

    friend bool operator==(const container& a, const container& b) {
        return a.size() == b.size() && std::equal(a.begin(), a.end(), b.begin());
    }
    // As a template, the operator leaves `Value` alone until it is used, so it may be incomplete.
    template <class Element = Value>
    auto operator<=>(const container& other) const
        -> std::invoke_result_t<three_way, const Element&, const Element&> {
        return std::lexicographical_compare_three_way(begin(), end(), other.begin(), other.end(),
                                                      three_way{});
    }

protected:
    static const Key& key_of(const Value& value) noexcept {
        if constexpr (std::is_same_v<Key, Value>) {
            return value;
        } else {
            return value.first;
        }
    }
    /// Returns true if `bound`, which is the lower bound of `key`, has that key.
    template <class Other>
    bool matches(const iterator& bound, const Other& key) const {
        return bound != end() && !compare_(key, key_of(*bound));
    }
    template <class... Argument>
    std::pair<iterator, bool> emplace_if_absent(const Key& key, Argument&&... arguments) {
        const iterator next = first_not_below(key);
        if (matches(next, key)) return {next, false};
        return {tree_.insert(next, element_ptr<Value>::make(std::forward<Argument>(arguments)...)),
                true};
    }
    tree<Value>& elements() noexcept { return tree_; }

private:
    template <class Other>
    iterator first_not_below(const Other& key) const {
        return tree_.partition_point(
            [&](const Value& each) { return compare_(key_of(each), key); });
    }
    template <class Other>
    iterator first_above(const Other& key) const {
        return tree_.partition_point(
            [&](const Value& each) { return !compare_(key, key_of(each)); });
    }
    template <class Other>
    iterator find_key(const Other& key) const {
        const iterator bound = first_not_below(key);
        return matches(bound, key) ? bound : end();
    }

    tree<Value> tree_;
    [[no_unique_address]] Compare compare_{};
};

}  // namespace detail::cow

RAFTKIT_NAMESPACE_END
