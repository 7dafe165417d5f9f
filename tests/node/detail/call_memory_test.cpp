// Tests the allocator of the calls that complete with a callback.

#include <doctest/doctest.h>

#include <algorithm>
#include <thread>
#include <vector>

#include <raftkit/base/prng.hpp>
#include <raftkit/node/detail/handle/call_memory.hpp>

namespace call_memory_tests {

using raftkit::detail::call_memory;

std::span<std::byte> allocate(std::size_t size, std::size_t alignment) {
    call_memory memory(size, alignment);
    const std::span<std::byte> bytes(memory.get(), size);
    memory.release();
    std::ranges::fill(bytes, static_cast<std::byte>(size));
    return bytes;
}
void check_and_free(std::span<std::byte> bytes) {
    CHECK(std::ranges::count(bytes, static_cast<std::byte>(bytes.size())) == std::ssize(bytes));
    call_memory::deallocate(bytes.data());
}

TEST_CASE("calls are aligned, do not overlap, and outlive the thread that allocated them") {
    std::vector<std::span<std::byte>> calls;
    std::thread([&] {
        raftkit::prng random(1);
        while (calls.size() < 500) {
            const std::size_t alignment = std::size_t{1} << random.below(9);
            calls.push_back(allocate(random.below(1500), alignment));
            CHECK(reinterpret_cast<std::uintptr_t>(calls.back().data()) % alignment == 0);
            if (random.below(3) != 0) continue;
            std::swap(calls[random.below(calls.size())], calls.back());
            check_and_free(calls.back());
            calls.pop_back();
        }
    }).join();
    std::ranges::for_each(calls, check_and_free);
}

TEST_CASE("consecutive calls share a page, except after the thread has closed its page") {
    struct late_caller {
        ~late_caller() { *call = allocate(100, 8); }
        std::span<std::byte>* call;
    };
    std::span<std::byte> first;
    std::span<std::byte> second;
    std::span<std::byte> late;
    std::thread([&] {
        static thread_local const late_caller destroyed_last{&late};
        first = allocate(100, 8);
        second = allocate(100, 8);
    }).join();
    CHECK((second.data() == first.data() + 112) == (RAFTKIT_DETAIL_ASAN == 0));
    CHECK(late.data() != second.data() + 112);
    for (const std::span<std::byte> each : {first, second, late}) check_and_free(each);
}

}  // namespace call_memory_tests
