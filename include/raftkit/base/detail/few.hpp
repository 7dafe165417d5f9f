#pragma once
// Small functions that sort, search and erase. The versions in <algorithm> are unrolled and have
// many layers of calls, so each new predicate is expensive to compile. A function with `few` in its
// name is meant for lists of at most a few dozen elements.

#include <cstddef>
#include <utility>

#include <raftkit/base/detail/exchange.hpp>
#include <raftkit/config.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace detail {

// A stable insertion sort, O(n²).
template <class T, class Less>
void sort_few(T* first, std::size_t count, Less&& less) noexcept {
    for (std::size_t at = 1; at < count; ++at) {
        for (std::size_t k = at; k > 0 && less(first[k], first[k - 1]); --k)
            lean_swap(first[k], first[k - 1]);
    }
}

// An unstable sort, O(n log n). It is slower than std::sort, so keep it off hot paths.
template <class T, class Less>
void heap_sort(T* first, std::size_t count, Less&& less) noexcept {
    for (std::size_t unordered = count / 2; count > 1;) {
        if (unordered > 0) {
            --unordered;
        } else {
            lean_swap(first[0], first[--count]);
        }
        for (std::size_t at = unordered, child = 2 * at + 1; child < count; child = 2 * at + 1) {
            if (child + 1 < count && less(first[child], first[child + 1])) ++child;
            if (!less(first[at], first[child])) break;
            lean_swap(first[at], first[child]);
            at = child;
        }
    }
}

// Returns an iterator to the first matching element, or end() if there is none.
template <class List, class Predicate>
auto first_where(List& list, Predicate&& matches) {
    auto at = list.begin();
    while (at != list.end() && !matches(*at)) ++at;
    return at;
}

template <class List, class Predicate>
bool some_of(const List& list, Predicate&& matches) {
    for (const auto& each : list) {
        if (matches(each)) return true;
    }
    return false;
}

template <class T, class List>
bool is_among(const T& wanted, const List& list) {
    for (const auto& each : list) {
        if (each == wanted) return true;
    }
    return false;
}

// Erases the matching elements, keeps the order of the others, and returns the number erased.
template <class List, class Predicate>
std::size_t drop_few(List& from, Predicate&& matches) noexcept {
    std::size_t kept = 0;
    for (std::size_t at = 0; at < from.size(); ++at) {
        if (matches(from[at])) continue;
        if (kept != at) from[kept] = std::move(from[at]);
        ++kept;
    }
    const std::size_t erased = from.size() - kept;
    while (from.size() > kept) from.pop_back();
    return erased;
}

}  // namespace detail

RAFTKIT_NAMESPACE_END
