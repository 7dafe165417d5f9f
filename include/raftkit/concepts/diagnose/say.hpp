#pragma once
// The macros that report a component's mistakes at compile time (concepts/diagnose.hpp). Namespace
// `need` has a concept for each required member, and namespace `lax` repeats it without requiring
// noexcept and const. A missing member and a missing qualifier can thus get different messages.
// Only the diagnostics use the `lax` concepts.

#include <concepts>

#include <raftkit/config.hpp>

// RAFTKIT_SAY fails with a message unless `fact` holds. RAFTKIT_SAY_BOTH has two messages for one
// member: one if it is missing or has the wrong return type, and one if it only lacks `qualifiers`.
#define RAFTKIT_SAY(fact, sentence) \
    static_assert(fact, "raftkit: " sentence "; see docs/reference/concepts.md")
#define RAFTKIT_SAY_BOTH(lax_fact, fact, who, signature, qualifiers)    \
    RAFTKIT_SAY(lax_fact, who " lacks `" signature " " qualifiers "`"); \
    RAFTKIT_SAY(!lax_fact || fact, who " has `" signature "`, but it is not " qualifiers)

RAFTKIT_NAMESPACE_BEGIN

namespace detail::lax {

template <class S>
concept close = requires(S& s) {
    { s.close() } -> std::same_as<void>;
};

}  // namespace detail::lax

RAFTKIT_NAMESPACE_END
