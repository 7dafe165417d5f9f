#pragma once
// The version and the configuration macros of the library. Every macro that changes behaviour is
// part of the name of the inline namespace, so that two translation units that disagree fail to
// link instead of violating the one-definition rule.

#if __cplusplus < 202002L
#error "raftkit needs C++20: compile with -std=c++20"
#endif
#if __SIZEOF_POINTER__ < 8
// Unlike #error, a missing header stops the compiler, so no misleading errors follow.
#include <raftkit needs a 64-bit target>
#endif

// RAFTKIT_PORTABLE makes a build on Linux use the code that other systems use, to test that code.
#if defined(__linux__) && !defined(RAFTKIT_PORTABLE)
#define RAFTKIT_DETAIL_LINUX 1
#define RAFTKIT_DETAIL_ABI(name) name
#else
#define RAFTKIT_DETAIL_LINUX 0
#define RAFTKIT_DETAIL_ABI(name) name##_portable
#endif

#if defined(__SANITIZE_ADDRESS__)
#define RAFTKIT_DETAIL_ASAN 1
#elif defined(__has_feature)
#define RAFTKIT_DETAIL_ASAN __has_feature(address_sanitizer)
#else
#define RAFTKIT_DETAIL_ASAN 0
#endif

#define RAFTKIT_VERSION_MAJOR 0
#define RAFTKIT_VERSION_MINOR 6
#define RAFTKIT_VERSION_PATCH 0
#define RAFTKIT_VERSION \
    (RAFTKIT_VERSION_MAJOR * 10000 + RAFTKIT_VERSION_MINOR * 100 + RAFTKIT_VERSION_PATCH)
// The second macro makes the preprocessor expand the arguments before it turns them into text.
#define RAFTKIT_DETAIL_VERSION_TEXT(major, minor, patch) #major "." #minor "." #patch
#define RAFTKIT_DETAIL_VERSION(major, minor, patch) RAFTKIT_DETAIL_VERSION_TEXT(major, minor, patch)
#define RAFTKIT_VERSION_STRING \
    RAFTKIT_DETAIL_VERSION(RAFTKIT_VERSION_MAJOR, RAFTKIT_VERSION_MINOR, RAFTKIT_VERSION_PATCH)

// 1 (default): RAFTKIT_ASSERT is on, the scans of RAFTKIT_ASSERT_SLOW are off. 2: both are on.
#ifndef RAFTKIT_ASSERT_LEVEL
#define RAFTKIT_ASSERT_LEVEL 1
#endif

// Headers alone are the default. RAFTKIT_COMPILED, defined for every unit of a program, says that
// what depends on no type of the user's is compiled once, by impl.cpp, which defines RAFTKIT_IMPL.
// The CMake target raftkit::compiled does both.
//
//   RAFTKIT_BODIES   whether this unit has the bodies of what the compiled part has
//   RAFTKIT_INLINE   stands before such a body, where it is no template
#if !defined(RAFTKIT_COMPILED)
#define RAFTKIT_BODIES 1
#define RAFTKIT_INLINE inline
#elif defined(RAFTKIT_IMPL)
#define RAFTKIT_BODIES 1
#define RAFTKIT_INLINE
#else
#define RAFTKIT_BODIES 0
#endif

#if defined(RAFTKIT_COMPILED) && RAFTKIT_ASSERT_LEVEL == 2
#define RAFTKIT_ABI_NAMESPACE RAFTKIT_DETAIL_ABI(v0_scanned_with_RAFTKIT_COMPILED)
#elif defined(RAFTKIT_COMPILED)
#define RAFTKIT_ABI_NAMESPACE RAFTKIT_DETAIL_ABI(v0_checked_with_RAFTKIT_COMPILED)
#elif RAFTKIT_ASSERT_LEVEL == 2
#define RAFTKIT_ABI_NAMESPACE RAFTKIT_DETAIL_ABI(v0_scanned)
#else
#define RAFTKIT_ABI_NAMESPACE RAFTKIT_DETAIL_ABI(v0_checked)
#endif

#define RAFTKIT_NAMESPACE_BEGIN \
    namespace raftkit {         \
    inline namespace RAFTKIT_ABI_NAMESPACE {
#define RAFTKIT_NAMESPACE_END \
    }                         \
    }
