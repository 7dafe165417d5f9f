#pragma once
// Hints to the allocator that speed up the restore of a state with many small objects.

#include <cstddef>
#include <cstdlib>

#include <raftkit/base/detail/exchange.hpp>
#include <raftkit/config.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace detail {

/// A block of the creating thread's heap, which serves that thread's small allocations once it has
/// been freed. Any thread may use and free the reserve. Without glibc, it is empty.
///
/// On every thread but the first, glibc grows the heap by only as much as the current allocation
/// needs, which costs one mprotect() per page. A large allocation grows it in one step, and those
/// pages stay accessible after the allocation is freed.
class heap_reserve {
public:
    heap_reserve() = default;
    explicit heap_reserve(std::size_t bytes) noexcept : bytes_(bytes) {
#if defined(__GLIBC__)
        void* volatile block = std::malloc(bytes);  // Without `volatile`, the call may be dropped.
        block_ = block;
#endif
    }
    heap_reserve(heap_reserve&& other) noexcept
        : block_(lean_exchange(other.block_, nullptr)), bytes_(other.bytes_) {}
    heap_reserve& operator=(heap_reserve other) noexcept {
        lean_swap(block_, other.block_);
        lean_swap(bytes_, other.bytes_);
        return *this;
    }
    ~heap_reserve() { std::free(block_); }

    /// Takes the block's page faults on the calling thread, which spares the creating thread them.
    void touch_pages() noexcept {
        constexpr std::size_t page_bytes_min = 4096;
        for (std::size_t at = 0; block_ != nullptr && at < bytes_; at += page_bytes_min)
            static_cast<volatile char*>(block_)[at] = 0;
    }

private:
    void* block_ = nullptr;
    std::size_t bytes_ = 0;
};

/// Prepares the calling thread's heap for small allocations that add up to about `bytes`.
inline void grow_heap_ahead(std::size_t bytes) noexcept { const heap_reserve freed_at_once(bytes); }

}  // namespace detail

RAFTKIT_NAMESPACE_END
