#pragma once
// std::exchange and std::swap for the handles that every program sees. Those of the library work
// out for each type whether they can be called and whether they throw, which costs the compiler
// more than the class that calls them.

#include <type_traits>

#include <raftkit/config.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace detail {

// For pointers and numbers. Returns what was there.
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
