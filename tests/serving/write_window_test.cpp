#include <doctest/doctest.h>

#include <serving/clients/write_window.hpp>

namespace {

constexpr raftkit::u64 mebibyte = 1U << 20;

// Adds writes of 1 MiB until the window is full, and returns its size in MiB.
raftkit::u64 fill(serving::write_window& window) {
    while (!window.is_full()) window.add(mebibyte);
    return window.bytes() / mebibyte;
}

}  // namespace

TEST_CASE("the write window grows with each completed write, and shrinks with the backlog") {
    serving::write_window window;
    CHECK(fill(window) == 5);
    window.remove(mebibyte);
    CHECK(fill(window) == 6);
    for (int count = 0; count < 20; ++count) {
        window.remove(mebibyte);
        fill(window);
    }
    CHECK(fill(window) == 17);
    window.remove(16 * mebibyte);
    CHECK(fill(window) == 6);
}
