#pragma once
// Optional members that a node would ignore: the name is right and the signature is not, or the
// name is a likely misspelling. Such a function may be a helper of a part that works, so the
// compiler warns and goes on, even under -Werror. The conformance suites report from the same
// lists.

#include <type_traits>

#include <raftkit/config.hpp>

#define RAFTKIT_HAS_FUNCTION(name) \
    requires { requires ::raftkit::detail::is_authors_function<decltype(&Part::name)>; }

// Describes one member as a type of its name. `fits` is its concept; `a`, `b`, `c` misspell it.
#define RAFTKIT_OPTIONAL(who, name, fits, declaration, a, b, c)                                    \
    struct name {                                                                                  \
        static constexpr const char* signature = declaration;                                      \
        static constexpr const char* absent =                                                      \
            "not checked: optional " #name "() (" who " has no public `" declaration "`)";         \
        template <class Part>                                                                      \
        static constexpr bool found = fits<Part>;                                                  \
        template <class Part>                                                                      \
        static constexpr bool resembled = RAFTKIT_HAS_FUNCTION(name) || RAFTKIT_HAS_FUNCTION(a) || \
                                          RAFTKIT_HAS_FUNCTION(b) || RAFTKIT_HAS_FUNCTION(c);      \
        [[deprecated(                                                                              \
            "raftkit: " who " has a function that resembles the optional `" declaration            \
            "`, but its name or signature differs, so the node never calls it. Correct the "       \
            "function, or make it private if it is unrelated; see "                                \
            "docs/reference/concepts.md")]] static constexpr void                                  \
        ignored() noexcept {}                                                                      \
    }

// For a member that a node calls, but whose result it can't use.
#define RAFTKIT_SAY_OPTIONAL(fact, who, name, declaration)                                         \
    static_assert(fact, "raftkit: " who "'s optional `" name "` must be declared as `" declaration \
                        "`; see docs/reference/concepts.md")

RAFTKIT_NAMESPACE_BEGIN

namespace detail {

// What a part inherits from the kit is no mistake of its author's: such bases say so.
template <class Pointer>
inline constexpr bool is_authors_function = std::is_member_function_pointer_v<Pointer>;

template <class... Members>
struct optional_members {};

#pragma GCC diagnostic push
#pragma GCC diagnostic warning "-Wdeprecated-declarations"
template <class Part, class Member>
constexpr void warn_of_near_miss() noexcept {
    if constexpr (!Member::template found<Part>) {
        if constexpr (Member::template resembled<Part>) Member::ignored();
    }
}
#pragma GCC diagnostic pop

template <class Part, class... Members>
constexpr bool said_of_near_misses(optional_members<Members...>) noexcept {
    (warn_of_near_miss<Part, Members>(), ...);
    return true;
}

}  // namespace detail

RAFTKIT_NAMESPACE_END
