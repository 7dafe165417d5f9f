#pragma once
// Compile-time warnings about application code that is probably wrong, but may work. They remain
// warnings under -Werror. They are also shown if raftkit is included as a system header, as CMake
// does for an installed package.

#include <raftkit/config.hpp>

// RAFTKIT_WARNING defines the type `name`, which warn_if() takes as its first argument.
// clang-format off
#if defined(__clang__)
#define RAFTKIT_WARNING(name, sentence)                                     \
    struct name {                                                           \
        _Pragma("clang diagnostic push")                                    \
        _Pragma("clang diagnostic ignored \"-Wgcc-compat\"")                \
        __attribute__((diagnose_if(true, "raftkit: " sentence, "warning"))) \
        static constexpr void report() noexcept {}                          \
        _Pragma("clang diagnostic pop")                                     \
    }
#else
#define RAFTKIT_WARNING(name, sentence)                                                 \
    struct name {                                                                       \
        [[deprecated("raftkit: " sentence)]] static constexpr void report() noexcept {} \
    }
#endif

// GCC hides the warnings of a system header, and a pragma for -Wsystem-headers cannot be undone. A
// line marker without flags, which gives the number of the next line, makes the rest of this file
// an ordinary header. -Wpedantic accepts the marker only in a system header.
#if !defined(__clang__) && __INCLUDE_LEVEL__ > 0
#pragma GCC system_header
# 32 __FILE__
#endif
// clang-format on

RAFTKIT_NAMESPACE_BEGIN

namespace detail {

#pragma GCC diagnostic push
#if defined(__clang__)
#pragma clang diagnostic warning "-Wuser-defined-warnings"
#else
#pragma GCC diagnostic warning "-Wdeprecated-declarations"
#endif
/// Reports `Warning` if `Applies`, once for each `Subject`, which the compiler names in its notes.
template <class Warning, class Subject, bool Applies>
constexpr void warn_if() noexcept {
    if constexpr (Applies) Warning::report();
}
#pragma GCC diagnostic pop

}  // namespace detail

RAFTKIT_NAMESPACE_END
