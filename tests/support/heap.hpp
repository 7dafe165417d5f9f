#pragma once
// What the heap of a test program gives and takes. It is counted in programs of which a file
// defines the allocator anew (node/allocation_test.cpp), unless a sanitizer has one of its own.

#include <atomic>

#include <support/sanitizer.hpp>

namespace heap {

inline constexpr bool counted = !RAFTKIT_TEST_SANITIZED;

inline std::atomic<unsigned long> allocations{0};
inline std::atomic<long> bytes{0};                         // that are in use
inline std::atomic<long> bytes_most{0};                    // since begin()
inline std::atomic<unsigned long> fails_from_bytes{~0UL};  // malloc() fails from this size on.

inline void took(long more) noexcept {
    const long now = bytes.fetch_add(more, std::memory_order_relaxed) + more;
    if (now > bytes_most.load(std::memory_order_relaxed))
        bytes_most.store(now, std::memory_order_relaxed);
}
// For one thread: returns what is in use now.
inline long begin() noexcept {
    bytes_most = bytes.load();
    return bytes_most;
}

}  // namespace heap
