#include <raftkit/io/detail/piece_cursor.hpp>

#include <algorithm>
#include <string>
#include <vector>

#include <doctest/doctest.h>

using namespace raftkit;

TEST_CASE("a short write is continued where it stopped") {
    const std::string_view texts[] = {"ab", "", "cdef", "g"};
    std::vector<byte_span> pieces;
    for (const auto text : texts) pieces.push_back(as_bytes(text));
    for (u64 step = 1; step <= 7; ++step) {
        detail::piece_cursor cursor(pieces);
        std::string seen;
        while (!cursor.at_end()) {
            std::array<iovec, 2> vectors{};
            const int count = cursor.fill(vectors);
            REQUIRE(count > 0);
            std::string offered;
            for (int i = 0; i < count; ++i) {
                const iovec& each = vectors[static_cast<std::size_t>(i)];
                offered.append(static_cast<const char*>(each.iov_base), each.iov_len);
            }
            const std::size_t taken = std::min<std::size_t>(step, offered.size());
            seen += offered.substr(0, taken);
            cursor.advance(taken);
        }
        CHECK(seen == "abcdefg");
    }
}
