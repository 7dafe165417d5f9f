#pragma once
// Substitutes for std::exchange and std::swap, for the handle types that every application
// compiles. The standard versions evaluate their constraints and noexcept conditions for each type,
// which takes longer to compile than the class that calls them.

#include <type_traits>

#include <raftkit/config.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace detail {

// Stores `next` in `at` and returns the previous value. `T` is a pointer or a number.
template <class T>
T lean_exchange(T& at, std::type_identity_t<T> next) noexcept {
    const T was = at;
    at = next;
    return was;
}

// Requires: moving a T does not throw.
template <class T>
void lean_swap(T& one, T& other) noexcept {
    T was(static_cast<T&&>(one));
    one = static_cast<T&&>(other);
    other = static_cast<T&&>(was);
}

}  // namespace detail

RAFTKIT_NAMESPACE_END
