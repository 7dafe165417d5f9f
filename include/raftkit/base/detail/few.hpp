#pragma once
// Sorting, searching and erasing in one small function each. Those of <algorithm> are unrolled and
// call through many layers: for each predicate they cost more to compile than what the kit does
// with the answer. What is named `few` is for lists of some dozens.

#include <cstddef>
#include <utility>

#include <raftkit/base/detail/exchange.hpp>
#include <raftkit/config.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace detail {

// Stable, O(n²).
template <class T, class Less>
void sort_few(T* first, std::size_t count, Less&& less) noexcept {
    for (std::size_t at = 1; at < count; ++at) {
        for (std::size_t k = at; k > 0 && less(first[k], first[k - 1]); --k)
            lean_swap(first[k], first[k - 1]);
    }
}

// Not stable, O(n log n). Slower than std::sort, so it is for what happens seldom.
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

// Its end() if there is none.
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

// How many went.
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
