#pragma once
// A hint to the allocator that speeds up the restore of a state with many small objects.

#include <cstddef>
#include <cstdlib>

#include <raftkit/config.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace detail {

/// Prepares the calling thread's heap for small allocations that add up to about `bytes`.
///
/// On every thread but the first, glibc grows the heap by only as much as the current allocation
/// needs, which costs one mprotect() per page. A large allocation grows it in one step, and those
/// pages stay accessible after the allocation is freed.
inline void grow_heap_ahead([[maybe_unused]] std::size_t bytes) noexcept {
#if defined(__GLIBC__)
    void* volatile block = std::malloc(bytes);  // Without `volatile`, the compiler drops the call.
    std::free(block);
#endif
}

}  // namespace detail

RAFTKIT_NAMESPACE_END
