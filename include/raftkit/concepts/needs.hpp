#pragma once
// Helpers that the requirements of all component concepts share.

#include <concepts>
#include <type_traits>

#include <raftkit/base/result.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace need {

/// Requires an expression to return `result<R>`.
template <class T, class R>
concept gives = std::same_as<T, result<R>>;
/// Requires an expression to return `void`.
template <class T>
concept gives_nothing = std::same_as<T, void>;

}  // namespace need

template <class T>
using bare = std::remove_reference_t<T>;

RAFTKIT_NAMESPACE_END
