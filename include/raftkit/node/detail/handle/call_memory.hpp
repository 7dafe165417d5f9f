#pragma once
// Allocates the calls that complete with a callback. Each thread places its consecutive calls in
// one page, so that they share an allocation, and the last of them frees the page.
//
// A call that waits long keeps its whole page alive, so pages are small.

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <new>

#include <raftkit/base/bytes.hpp>
#include <raftkit/base/detail/exchange.hpp>

RAFTKIT_NAMESPACE_BEGIN
namespace detail {

/// Owns the memory of one call until release() is called. Any thread may free that memory.
class call_memory {
public:
    /// Throws std::bad_alloc if memory is exhausted.
    call_memory(std::size_t bytes, std::size_t alignment) {
        // The address of the page precedes the call, in space that the alignment provides.
        if (alignment < sizeof(page*)) alignment = sizeof(page*);
        const std::size_t needed = alignment + round_up(bytes, sizeof(page*));
        const place found = needed <= open_.bytes_left ? take(needed) : take_new_page(needed);
        start_ = found.at + (alignment - reinterpret_cast<std::uintptr_t>(found.at) % alignment);
        std::memcpy(start_ - sizeof(page*), &found.owner, sizeof(page*));
    }
    call_memory(call_memory&&) = delete;
    ~call_memory() {
        if (start_ != nullptr) deallocate(start_);
    }

    std::byte* get() const noexcept { return start_; }
    /// Makes the caller responsible for deallocate().
    void release() noexcept { start_ = nullptr; }
    static void deallocate(void* start) noexcept {
        page* owner = nullptr;
        std::memcpy(&owner, static_cast<std::byte*>(start) - sizeof(page*), sizeof(page*));
        owner->drop(1);
    }

private:
    static constexpr std::size_t page_bytes = 8192;
    // AddressSanitizer could not check a call that shares its page.
    static constexpr std::size_t shared_bytes_max = RAFTKIT_DETAIL_ASAN != 0 ? 0 : page_bytes / 4;

    // An open page starts with more references than it can have calls, so that placing a call needs
    // no atomic operation. Closing the page drops the unused references.
    struct page {
        void drop(std::size_t count) noexcept {
            if (references.fetch_sub(count, std::memory_order_acq_rel) == count)
                ::operator delete(this);
        }
        std::atomic<std::size_t> references;
    };
    struct place {
        page* owner;
        std::byte* at;
    };
    // It has no destructor, because the destructors of other objects may still start calls.
    struct open_page {
        place next;
        std::size_t bytes_left, unused_references;
        bool thread_is_exiting;
    };
    struct page_closer {
        ~page_closer() {
            close_page();
            open_.thread_is_exiting = true;
        }
    };

    static place take(std::size_t bytes) noexcept {
        open_.bytes_left -= bytes;
        --open_.unused_references;
        return {open_.next.owner, lean_exchange(open_.next.at, open_.next.at + bytes)};
    }
    static place allocate_page(std::size_t bytes, std::size_t references) {
        auto* const memory = static_cast<std::byte*>(::operator new(sizeof(page) + bytes));
        return {new (memory) page{references}, memory + sizeof(page)};
    }
    [[gnu::noinline]] static place take_new_page(std::size_t bytes) {
        if (bytes > shared_bytes_max || open_.thread_is_exiting) return allocate_page(bytes, 1);
        static thread_local const page_closer closer;
        close_page();
        open_ = {allocate_page(page_bytes, page_bytes), page_bytes, page_bytes, false};
        return take(bytes);
    }
    static void close_page() noexcept {
        if (open_.next.owner != nullptr) open_.next.owner->drop(open_.unused_references);
        open_ = {};
    }

    static inline thread_local open_page open_{};
    std::byte* start_;
};

}  // namespace detail
RAFTKIT_NAMESPACE_END
