#pragma once
// Turns an error into a message that says what failed, why, and what to do about it.
//
//   if (!node) std::cerr << to_string(node.why()) << '\n';

#include <concepts>
#include <string>
#include <string_view>

#include <raftkit/base/detail/error_subject.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace detail {
std::string text_of_error(const error& why);
// Describes the corruption that `where` reports, without naming the component that detected it.
std::string corruption_text(const char* where);
// Returns a copy of `text` that lives until the process exits, for an `error::where` string that is
// built at run time. The copy has at most 399 bytes. Returns "" if the process-wide table of copies
// already holds 64 other strings, or if its lock cannot be acquired.
const char* intern_text(std::string_view text) noexcept;
}  // namespace detail

/// Returns a message for people that describes `why` and, where possible, a remedy.
///
/// Thread-safe. Call it soon after the failure, because the process keeps the file names, addresses
/// and option values of only its 64 most recent errors. The wording can change between releases.
///
/// Argument-dependent lookup finds this function. The constraint and the empty parameter pack make
/// overload resolution prefer an application's own to_string(error), even if that is a template.
template <std::same_as<error> Error, class... Empty>
    requires(sizeof...(Empty) == 0)
std::string to_string(const Error& why, const Empty&...) {
    return detail::text_of_error(why);
}

RAFTKIT_NAMESPACE_END

#if RAFTKIT_BODIES
#include <raftkit/base/impl/error_text.hpp>
#endif
