#pragma once
// Turns a call through a function pointer into a direct call, where the pointer's usual target is
// known at compile time. The compiler can then inline the target.

#include <type_traits>

#include <raftkit/config.hpp>

RAFTKIT_NAMESPACE_BEGIN
namespace detail {

/// Calls `function`, which must not be null. The call is direct if `function` equals `Expected`.
/// A null `Expected` means that no target is known.
template <auto Expected, class Function, class... Arguments>
auto call_expected(Function* function, Arguments&&... arguments) {
    // With some sanitizers, g++ cannot evaluate `Expected != nullptr` at compile time.
    if constexpr (!std::is_same_v<std::integral_constant<Function*, Expected>,
                                  std::integral_constant<Function*, nullptr>>) {
        if (function == Expected) return Expected(static_cast<Arguments&&>(arguments)...);
    }
    return function(static_cast<Arguments&&>(arguments)...);
}

}  // namespace detail
RAFTKIT_NAMESPACE_END
