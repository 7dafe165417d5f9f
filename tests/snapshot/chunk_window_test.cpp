// Tests how the adaptive window of a snapshot transfer follows the round trip and the bandwidth.

#include <doctest/doctest.h>

#include <algorithm>

#include <raftkit/snapshot/detail/chunk_window.hpp>

using namespace raftkit;

namespace {

// Feeds `window` with the replies of a link that needs `per_chunk` to transmit each chunk.
void transfer(detail::chunk_window& window, duration round_trip, duration per_chunk) {
    for (int reply = 0; reply < 200; ++reply)
        window.measure(std::max(round_trip + per_chunk, per_chunk * window.size()), window.size());
}

}  // namespace

TEST_CASE("the chunk window settles at about twice the bandwidth-delay product") {
    detail::chunk_window window(256U << 10);
    transfer(window, milliseconds(50), milliseconds(10));
    CHECK(window.size() >= 13);
    CHECK(window.size() <= 15);
    transfer(window, milliseconds(50), milliseconds(30));
    CHECK(window.size() >= 4);
    CHECK(window.size() <= 5);
}

TEST_CASE("the chunk window recovers when the round trip becomes much longer") {
    detail::chunk_window window(256U << 10);
    transfer(window, milliseconds(1), microseconds(100));
    transfer(window, milliseconds(150), microseconds(100));
    CHECK(window.size() == window.limit());
}

TEST_CASE("the chunk window is bounded in bytes and in chunks, also without any latency") {
    const auto largest = [](u32 chunk_bytes) {
        detail::chunk_window window(chunk_bytes);
        transfer(window, {}, {});
        return window.size();
    };
    CHECK(largest(4096) == 64);
    CHECK(largest(256U << 10) == 32);
    CHECK(largest(4U << 20) == 8);
}
