#pragma once
// Exhaustive dispatch over a std::variant. A visitor that lacks an overload for one alternative
// does not compile.

#include <cstddef>
#include <type_traits>
#include <variant>

#include <raftkit/config.hpp>

RAFTKIT_NAMESPACE_BEGIN
namespace detail {

/// Combines several lambdas into one visitor.
template <class... Visitors>
struct overloaded : Visitors... {
    using Visitors::operator()...;
};
template <class... Visitors>
overloaded(Visitors...) -> overloaded<Visitors...>;

/// Calls `visitor` with the alternative that `value` holds, and returns the visitor's result.
///
/// Unlike std::visit, this never throws and is cheap to compile. `value` must not be valueless.
template <std::size_t Index = 0, class Variant, class Visitor>
constexpr decltype(auto) dispatch(Variant& value, Visitor&& visitor) noexcept {
    if constexpr (Index + 1 < std::variant_size_v<std::remove_const_t<Variant>>) {
        if (value.index() != Index) return dispatch<Index + 1>(value, visitor);
    }
    if (value.index() != Index) __builtin_trap();
    return visitor(*std::get_if<Index>(&value));
}

}  // namespace detail
RAFTKIT_NAMESPACE_END
