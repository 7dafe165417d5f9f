#pragma once
// A substitute for std::variant inside the library. Public types use std::variant. A std::variant
// of n types emits hundreds of small functions with long names, and its code grows with the square
// of n. In this class, each operation is a single function that tests the alternatives in order.

#include <cstddef>
#include <new>
#include <type_traits>
#include <utility>

#include <raftkit/base/ordinal.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace detail {

template <class... Types>
consteval std::size_t largest_size() noexcept {
    std::size_t largest = 0;
    ((largest = sizeof(Types) > largest ? sizeof(Types) : largest), ...);
    return largest;
}

// A move-only variant that always holds a value.
template <class... Types>
class one_of {
    static_assert((std::is_nothrow_move_constructible_v<Types> && ...));

public:
    template <class T>
        requires(std::is_same_v<T, Types> || ...)
    one_of(T value) noexcept : index_(index_of<T>()) {
        new (bytes_) T(std::move(value));
    }
    one_of(one_of&& other) noexcept { move_from(other); }
    one_of& operator=(one_of&& other) noexcept {
        if (this != &other) {
            destroy();
            move_from(other);
        }
        return *this;
    }
    ~one_of() { destroy(); }

    // Returns the position of the current alternative in `Types`.
    u8 index() const noexcept { return index_; }
    template <class T>
    bool is() const noexcept {
        return index_ == index_of<T>();
    }
    // Returns the value if it is a `T`, and null otherwise.
    template <class T>
    T* get_if() noexcept {
        return index_ == index_of<T>() ? reinterpret_cast<T*>(bytes_) : nullptr;
    }
    template <class T>
    const T* get_if() const noexcept {
        return index_ == index_of<T>() ? reinterpret_cast<const T*>(bytes_) : nullptr;
    }
    template <class T>
    T& emplace() noexcept {
        destroy();
        index_ = index_of<T>();
        return *new (bytes_) T();
    }
    template <class F>
    void visit(F&& f) {
        (void)((index_ == index_of<Types>() && (f(*reinterpret_cast<Types*>(bytes_)), true)) ||
               ...);
    }

private:
    template <class T>
    static consteval u8 index_of() noexcept {
        u8 position = 0;
        (void)((std::is_same_v<T, Types> || (++position, false)) || ...);
        return position;
    }
    // Requires that this object's value has been destroyed or was never constructed.
    [[gnu::noinline]] void move_from(one_of& other) noexcept {
        index_ = other.index_;
        (void)((index_ == index_of<Types>() &&
                (new (bytes_) Types(std::move(*reinterpret_cast<Types*>(other.bytes_))), true)) ||
               ...);
    }
    void destroy() noexcept {
        (void)((index_ == index_of<Types>() &&
                (reinterpret_cast<Types*>(bytes_)->~Types(), true)) ||
               ...);
    }

    alignas(Types...) std::byte bytes_[largest_size<Types...>()];
    u8 index_;
};

}  // namespace detail

RAFTKIT_NAMESPACE_END
