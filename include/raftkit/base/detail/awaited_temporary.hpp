#pragma once
// Rejects the arguments of an awaitable call that g++ 12 would miscompile.

#include <type_traits>

#include <raftkit/config.hpp>

RAFTKIT_NAMESPACE_BEGIN
namespace detail {

// `Argument` is the type that a forwarding reference has deduced.
template <class Argument>
constexpr void check_awaited_temporary() noexcept {
#if defined(__GNUC__) && !defined(__clang__) && __GNUC__ < 13
    static_assert(
        std::is_reference_v<Argument> || std::is_trivially_destructible_v<Argument>,
        "raftkit: g++ 12 destroys a temporary struct or capturing lambda twice in a "
        "co_await expression, so store this argument in a variable and pass the variable");
#endif
}

}  // namespace detail

RAFTKIT_NAMESPACE_END
