#pragma once
// typed::cow_map and typed::cow_set, ordered containers whose copy takes constant time. A state
// that keeps its data in them is captured without a pause. See docs/reference/containers.md.

#include <functional>
#include <string>
#include <tuple>
#include <type_traits>
#include <utility>

#include <raftkit/typed/detail/binary_types.hpp>
#include <raftkit/typed/detail/cow_container.hpp>
#include <raftkit/typed/detail/delta_capture.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace typed {

/// An ordered copy-on-write map, with the const interface and the encoding of std::map.
///
/// A copy takes constant time, and shares its elements with the original until one of the two
/// changes them. Different threads may use and destroy different copies without synchronization.
/// A reference to an element is valid until that element is assigned, updated or removed.
template <class Key, class Mapped, class Compare = std::less<Key>>
class cow_map : public raftkit::detail::cow::container<Key, std::pair<const Key, Mapped>, Compare> {
    using base = raftkit::detail::cow::container<Key, std::pair<const Key, Mapped>, Compare>;
    using element_ptr = raftkit::detail::cow::element_ptr<std::pair<const Key, Mapped>>;

public:
    using mapped_type = Mapped;
    using typename base::iterator;
    using typename base::value_type;
    /// Compares two elements by their keys.
    struct value_compare {
        bool operator()(const value_type& a, const value_type& b) const {
            return compare(a.first, b.first);
        }
        Compare compare;
    };

    using base::base;
    value_compare value_comp() const { return {this->key_comp()}; }

    /// Returns the value of `key`. Unlike in std::map, a missing key fails an assertion.
    const Mapped& at(const Key& key) const {
        const iterator found = this->find(key);
        const bool map_contains_key = found != this->end();
        RAFTKIT_ASSERT(map_contains_key);
        return found->second;
    }

    /// Inserts a value that is constructed from `arguments`, unless `key` is present. Returns the
    /// element with that key, and whether it was inserted.
    template <class... Argument>
    std::pair<iterator, bool> try_emplace(const Key& key, Argument&&... arguments) {
        return emplace_value(key, std::forward<Argument>(arguments)...);
    }
    template <class... Argument>
    std::pair<iterator, bool> try_emplace(Key&& key, Argument&&... arguments) {
        return emplace_value(std::move(key), std::forward<Argument>(arguments)...);
    }

    /// Sets the value of `key`. Returns the element, and whether it was inserted.
    template <class From = Mapped>
    std::pair<iterator, bool> insert_or_assign(const Key& key, From&& value) {
        return assign(key, std::forward<From>(value));
    }
    template <class From = Mapped>
    std::pair<iterator, bool> insert_or_assign(Key&& key, From&& value) {
        return assign(std::move(key), std::forward<From>(value));
    }

    /// Calls `change(Mapped&)` on the value of `key`, and returns a copy of its result. A missing
    /// key is first inserted with a value-initialized value, as by std::map's operator[].
    /// `change` must not keep the reference, and must not modify or copy this map.
    template <class Change>
    auto update(const Key& key, Change&& change) {
        return modify(try_emplace(key).first, change);
    }
    /// Calls `change` as update() does if `key` is present. Returns whether it was present.
    template <class Change>
    bool update_if_present(const Key& key, Change&& change) {
        const iterator found = this->find(key);
        if (found == this->end()) return false;
        modify(found, change);
        return true;
    }

private:
    template <class KeyReference, class... Argument>
    std::pair<iterator, bool> emplace_value(KeyReference&& key, Argument&&... arguments) {
        return this->emplace_if_absent(key, std::piecewise_construct,
                                       std::forward_as_tuple(std::forward<KeyReference>(key)),
                                       std::forward_as_tuple(std::forward<Argument>(arguments)...));
    }
    template <class KeyReference, class From>
    std::pair<iterator, bool> assign(KeyReference&& key, From&& value) {
        auto& tree = this->elements();
        const iterator bound = this->lower_bound(key);
        if (!this->matches(bound, key)) {
            auto added =
                element_ptr::make(std::forward<KeyReference>(key), std::forward<From>(value));
            return {tree.insert(bound, std::move(added)), true};
        }
        // In general, `value` may contain this map or be a part of the old value, so it is copied
        // before the tree changes. Neither is possible for a string or for plain data.
        if constexpr ((std::is_same_v<Mapped, std::string> ||
                       std::is_trivially_copyable_v<
                           Mapped>)&&std::is_same_v<std::remove_cvref_t<From>, Mapped>) {
            overwrite(bound, std::forward<From>(value));
        } else {
            overwrite(bound, static_cast<Mapped>(std::forward<From>(value)));
        }
        return {bound, false};
    }
    template <class From>
    void overwrite(const iterator& target, From&& value) {
        auto& tree = this->elements();
        if (value_type* unique = tree.unique_value(target)) {
            unique->second = std::forward<From>(value);
        } else {
            tree.replace(target, element_ptr::make(target->first, std::forward<From>(value)));
        }
    }
    // A copy that is made during an update shares the element that is being written.
    struct update_guard {
        ~update_guard() {
            const bool map_was_not_copied_during_update = !tree.has_shared_root();
            RAFTKIT_ASSERT(map_was_not_copied_during_update);
        }
        const raftkit::detail::cow::tree<value_type>& tree;
    };
    template <class Change>
    auto modify(const iterator& target, Change& change) {
        auto& tree = this->elements();
        value_type* unique = tree.unique_value(target);
        const update_guard guard{tree};
        if (unique != nullptr) return change(unique->second);
        auto copy = element_ptr::make(*target);
        Mapped& value = (*copy).second;
        // `change` may refer to the old element's key, which another thread could otherwise free.
        const element_ptr old = tree.replace(target, std::move(copy));
        return change(value);
    }
};

/// An ordered copy-on-write set, with the interface and the encoding of std::set. Its copies behave
/// like those of cow_map.
template <class Key, class Compare = std::less<Key>>
class cow_set : public raftkit::detail::cow::container<Key, Key, Compare> {
    using base = raftkit::detail::cow::container<Key, Key, Compare>;

public:
    using value_compare = Compare;

    using base::base;
    Compare value_comp() const { return this->key_comp(); }
};

}  // namespace typed

namespace detail::binary_format {
template <class Key, class Mapped, class Compare>
inline constexpr bool is_copy_on_write<typed::cow_map<Key, Mapped, Compare>> = true;
template <class Key, class Compare>
inline constexpr bool is_copy_on_write<typed::cow_set<Key, Compare>> = true;
}  // namespace detail::binary_format

RAFTKIT_NAMESPACE_END
