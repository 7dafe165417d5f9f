#pragma once
// How a sentence about a part is said; see concepts/diagnose.hpp. A `lax` concept is a need without
// noexcept and const, so that "lacks it" and "is not noexcept" are different sentences. Nothing but
// a diagnosis asks it.

#include <concepts>

#include <raftkit/config.hpp>

// Two sentences about one member: it is missing (or returns something else), or only its qualifiers
// are.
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
