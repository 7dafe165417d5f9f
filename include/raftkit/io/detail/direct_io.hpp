#pragma once
// Memory helpers for writes that bypass the page cache (O_DIRECT).

#include <sys/mman.h>

#include <cstdint>
#include <cstring>

#include <raftkit/base/bytes.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace detail {

// A page-aligned buffer that fork() does not make copy-on-write. open(2) warns against direct I/O
// from copy-on-write memory while another thread forks, and fork_image forks to write a snapshot.
// Pages that are never touched use no memory.
class direct_buffer {
public:
    static constexpr std::size_t huge_page_bytes = 2u << 20;

    direct_buffer() noexcept = default;
    direct_buffer(direct_buffer&&) = delete;
    ~direct_buffer() {
        if (!mapped_.empty()) ::munmap(mapped_.data(), mapped_.size());
    }

    // Call either allocate() or allocate_huge(), once. Both return false if the allocation fails.
    bool allocate(std::size_t size) noexcept {
        if (map(size, MAP_SHARED)) bytes_ = mapped_;
        return !bytes_.empty();
    }
    // Allocates one huge page, so that the device gets one contiguous range instead of one per
    // page.
    bool allocate_huge() noexcept {
#if defined(MADV_HUGEPAGE) && defined(MADV_WIPEONFORK)
        if (!map(2 * huge_page_bytes, MAP_PRIVATE)) return false;
        const auto skipped = -reinterpret_cast<std::uintptr_t>(mapped_.data()) % huge_page_bytes;
        const mutable_byte_span page = mapped_.subspan(skipped, huge_page_bytes);
        if (::madvise(page.data(), page.size(), MADV_WIPEONFORK) != 0) return false;
        if (::madvise(page.data(), page.size(), MADV_HUGEPAGE) == 0) bytes_ = page;
#endif
        return !bytes_.empty();
    }
    mutable_byte_span bytes() const noexcept { return bytes_; }

private:
    bool map(std::size_t size, int flags) noexcept {
        void* at = ::mmap(nullptr, size, PROT_READ | PROT_WRITE, flags | MAP_ANONYMOUS, -1, 0);
        if (at == MAP_FAILED) return false;  // NOLINT(performance-no-int-to-ptr): mmap's own
        mapped_ = {static_cast<std::byte*>(at), size};
        return true;
    }

    mutable_byte_span mapped_, bytes_;
};

// Copies data that only the storage device will read. Large copies use non-temporal stores, which
// halves the time: an ordinary store would first have to fetch each cache line that the device has
// read since the previous copy.
inline void copy_for_device(std::byte* to, byte_span from) noexcept {
#if defined(__x86_64__)
    using lane = long long __attribute__((vector_size(16)));
    constexpr std::size_t streamed_min = 8u << 10;
    if (from.size() >= streamed_min) {
        constexpr std::size_t cache_line_bytes = 64, step_bytes = 16 * sizeof(lane);
        const std::size_t head = -reinterpret_cast<std::uintptr_t>(to) % cache_line_bytes;
        std::memcpy(to, from.data(), head);
        to += head;
        for (from = from.subspan(head); from.size() >= step_bytes; to += step_bytes) {
#pragma GCC unroll 16
            for (std::size_t at = 0; at < step_bytes; at += sizeof(lane)) {
                lane bytes;
                std::memcpy(&bytes, from.data() + at, sizeof bytes);
                asm volatile("movntdq {%1, %0|%0, %1}"
                             : "=m"(*reinterpret_cast<lane*>(to + at))
                             : "x"(bytes));
            }
            from = from.subspan(step_bytes);
        }
        asm volatile("sfence" ::: "memory");
    }
#endif
    if (!from.empty()) std::memcpy(to, from.data(), from.size());
}

}  // namespace detail

RAFTKIT_NAMESPACE_END
