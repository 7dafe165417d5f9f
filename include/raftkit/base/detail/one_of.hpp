#pragma once
// A value of one of several types, for what stays inside the kit; public types are std::variant. A
// std::variant of n types emits hundreds of small functions with long names, and grows with the
// square of n. Here each member is one function that looks through the list.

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

// It can be moved, not copied, and always holds a value.
template <class... Types>
class one_of {
    static_assert((std::is_nothrow_move_constructible_v<Types> && ...));

public:
    template <class T>
        requires(std::is_same_v<T, Types> || ...)
    one_of(T value) noexcept : place_(place_of<T>()) {
        new (bytes_) T(std::move(value));
    }
    one_of(one_of&& other) noexcept { take(other); }
    one_of& operator=(one_of&& other) noexcept {
        if (this != &other) {
            drop();
            take(other);
        }
        return *this;
    }
    ~one_of() { drop(); }

    // Which of the types it is, in their order.
    u8 index() const noexcept { return place_; }
    template <class T>
    bool is() const noexcept {
        return place_ == place_of<T>();
    }
    // Null if it is another type.
    template <class T>
    T* get_if() noexcept {
        return place_ == place_of<T>() ? reinterpret_cast<T*>(bytes_) : nullptr;
    }
    template <class T>
    const T* get_if() const noexcept {
        return place_ == place_of<T>() ? reinterpret_cast<const T*>(bytes_) : nullptr;
    }
    template <class T>
    T& emplace() noexcept {
        drop();
        place_ = place_of<T>();
        return *new (bytes_) T();
    }
    template <class F>
    void visit(F&& f) {
        (void)((place_ == place_of<Types>() && (f(*reinterpret_cast<Types*>(bytes_)), true)) ||
               ...);
    }

private:
    template <class T>
    static consteval u8 place_of() noexcept {
        u8 place = 0;
        (void)((std::is_same_v<T, Types> || (++place, false)) || ...);
        return place;
    }
    // Requires: holds nothing.
    [[gnu::noinline]] void take(one_of& other) noexcept {
        place_ = other.place_;
        (void)((place_ == place_of<Types>() &&
                (new (bytes_) Types(std::move(*reinterpret_cast<Types*>(other.bytes_))), true)) ||
               ...);
    }
    void drop() noexcept {
        (void)((place_ == place_of<Types>() &&
                (reinterpret_cast<Types*>(bytes_)->~Types(), true)) ||
               ...);
    }

    alignas(Types...) std::byte bytes_[largest_size<Types...>()];
    u8 place_;
};

}  // namespace detail

RAFTKIT_NAMESPACE_END
