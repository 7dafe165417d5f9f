// Counts the allocations of typed::binary. This file is here because allocation_test.cpp, which is
// part of the same program, replaces the allocator.

#include <doctest/doctest.h>

#include <array>
#include <chrono>
#include <vector>

#include <raftkit/typed/binary.hpp>

#include <support/heap.hpp>

using namespace raftkit;

TEST_CASE("a value of fixed size is encoded and decoded without allocation") {
    struct transfer {
        std::array<char, 40> account;
        std::variant<int, std::chrono::milliseconds> amount;
        typed::added<1, double> fee;
    };
    const transfer sent{{'a'}, std::chrono::seconds(5), 0.5};
    transfer received{};
    std::array<std::byte, 64> buffer{};

    const unsigned long before = heap::allocations;
    const auto bytes = mutable_byte_span(buffer).first(typed::binary::size(sent));
    typed::binary::encode(sent, bytes);
    const result<void> decoded = typed::binary::decode(bytes, received);
    const unsigned long after = heap::allocations;

    CHECK(after == before);
    CHECK((decoded && received.amount == sent.amount && received.fee == 0.5));
}

TEST_CASE("the decoder reserves no memory for elements that it has not read") {
    // The input announces 1,000 elements of 4 KiB, but the first one has the wrong length.
    std::vector<std::byte> bytes(1002);
    bytes[0] = std::byte{0xe8};
    bytes[1] = std::byte{0x07};
    std::vector<std::array<char, 4096>> pages;

    const long before = heap::begin();
    CHECK(typed::binary::decode(bytes, pages).error().detail == 3);
    CHECK(heap::bytes_most - before < 4096);
}
