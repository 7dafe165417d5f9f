#pragma once
// Warns about an optional member function of a component that a node would ignore, because its
// signature is wrong or its name is a likely misspelling. The function might be an unrelated helper
// of a working component, so this remains a warning even under -Werror. The conformance test suites
// use the same lists of optional members.

#include <type_traits>

#include <raftkit/config.hpp>

#define RAFTKIT_HAS_FUNCTION(name) \
    requires { requires ::raftkit::detail::is_user_declared_function<decltype(&Part::name)>; }

// Defines a struct `name` that describes one optional member of the component `who`. `fits` is the
// member's concept, and `a`, `b` and `c` are likely misspellings of its name.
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

// Reports a compile error for an optional member that the node would call, but whose result it
// cannot use.
#define RAFTKIT_SAY_OPTIONAL(fact, who, name, declaration)                                         \
    static_assert(fact, "raftkit: " who "'s optional `" name "` must be declared as `" declaration \
                        "`; see docs/reference/concepts.md")

RAFTKIT_NAMESPACE_BEGIN

namespace detail {

// Whether a member pointer refers to a function that the component's author wrote. raftkit's own
// base classes specialize this to false, so that inherited functions cause no warning.
template <class Pointer>
inline constexpr bool is_user_declared_function = std::is_member_function_pointer_v<Pointer>;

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
constexpr bool check_near_misses(optional_members<Members...>) noexcept {
    (warn_of_near_miss<Part, Members>(), ...);
    return true;
}

}  // namespace detail

RAFTKIT_NAMESPACE_END
