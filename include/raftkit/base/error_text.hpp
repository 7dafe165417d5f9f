#pragma once
// An error in plain sentences: what failed, of which file, address or node, why, and what to do.
//
//   if (!node) std::cerr << to_string(node.why()) << '\n';

#include <concepts>
#include <string>
#include <string_view>

#include <raftkit/base/detail/error_subject.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace detail {
std::string text_of_error(const error& why);
// What the `where` of something damaged says of it, without the part of the kit that found it.
std::string damage_words(const char* where);
// The same text for as long as the program lives, for a `where` that is made at run time. Empty if
// there are 64 others.
const char* kept_text(std::string_view text) noexcept;
}  // namespace detail

// Found by its argument. A program's own to_string(error) is always preferred, be it a template or
// not: hence the constraint, and the arguments that nobody passes.
template <std::same_as<error> Error, class... None>
    requires(sizeof...(None) == 0)
std::string to_string(const Error& why, const None&...) {
    return detail::text_of_error(why);
}

RAFTKIT_NAMESPACE_END

#if RAFTKIT_BODIES
#include <raftkit/base/impl/error_text.hpp>
#endif
