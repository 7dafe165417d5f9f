#pragma once
// What writes past the page cache (O_DIRECT) need of the system: memory that they may come from.

#include <sys/mman.h>

#include <cstdint>
#include <cstring>

#include <raftkit/base/bytes.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace detail {

// Page-aligned memory that no fork() makes copy-on-write: open(2) warns of direct I/O from such
// memory while another thread forks, as fork_image does. What was never used takes no memory.
class direct_buffer {
public:
    static constexpr std::size_t huge_page_bytes = 2u << 20;

    direct_buffer() noexcept = default;
    direct_buffer(direct_buffer&&) = delete;
    ~direct_buffer() {
        if (!mapped_.empty()) ::munmap(mapped_.data(), mapped_.size());
    }

    // One of the two, once. False: the system has no such memory.
    bool allocate(std::size_t size) noexcept {
        if (map(size, MAP_SHARED)) bytes_ = mapped_;
        return !bytes_.empty();
    }
    // A huge page where the system grants one: the device then gets one piece and not one a page.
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

// Copies what only the device will read. Large amounts bypass the processor's cache, which halves
// the time: lines that the device has read need not be fetched back to be overwritten.
inline void copy_for_device(std::byte* to, byte_span from) noexcept {
#if defined(__x86_64__)
    using lane = long long __attribute__((vector_size(16)));
    constexpr std::size_t streamed_min = 8u << 10;
    if (from.size() >= streamed_min) {
        const std::size_t head = -reinterpret_cast<std::uintptr_t>(to) % sizeof(lane);
        std::memcpy(to, from.data(), head);
        to += head;
        for (from = from.subspan(head); from.size() >= sizeof(lane); to += sizeof(lane)) {
            lane bytes;
            std::memcpy(&bytes, from.data(), sizeof bytes);
            asm volatile("movntdq {%1, %0|%0, %1}"
                         : "=m"(*reinterpret_cast<lane*>(to))
                         : "x"(bytes));
            from = from.subspan(sizeof(lane));
        }
        asm volatile("sfence" ::: "memory");
    }
#endif
    if (!from.empty()) std::memcpy(to, from.data(), from.size());
}

}  // namespace detail

RAFTKIT_NAMESPACE_END
