#include <raftkit/base/detail/few.hpp>

#include <algorithm>
#include <utility>
#include <vector>

#include <doctest/doctest.h>

#include <raftkit/base/prng.hpp>

using namespace raftkit;

TEST_CASE("sort_few and drop_few match std::stable_sort and std::erase_if") {
    prng random(7);
    for (int round = 0; round < 200; ++round) {
        std::vector<std::pair<u64, u64>> ours(static_cast<std::size_t>(random.below(40)));
        for (std::size_t at = 0; at < ours.size(); ++at) ours[at] = {random.below(12), at};
        std::vector<std::pair<u64, u64>> known = ours;
        const auto first = [](const auto& a, const auto& b) { return a.first < b.first; };
        detail::sort_few(ours.data(), ours.size(), first);
        std::stable_sort(known.begin(), known.end(), first);
        REQUIRE(ours == known);
        const u64 gone = random.below(12);
        const auto goes = [gone](const auto& each) { return each.first == gone; };
        REQUIRE(detail::drop_few(ours, goes) == std::erase_if(known, goes));
        REQUIRE(ours == known);
    }
}

TEST_CASE("a heap sort gives the order of std::sort at every length") {
    prng random(8);
    for (std::size_t count = 0; count < 300; ++count) {
        std::vector<u64> ours(count);
        for (u64& each : ours) each = random.below(100);
        std::vector<u64> known = ours;
        detail::heap_sort(ours.data(), ours.size(), [](u64 a, u64 b) { return a < b; });
        std::sort(known.begin(), known.end());
        REQUIRE(ours == known);
    }
}

TEST_CASE("first_where, some_of and is_among find a matching element if there is one") {
    const std::vector<int> list{1, 4, 6};
    const auto even = [](int each) { return each % 2 == 0; };
    const auto large = [](int each) { return each > 6; };
    CHECK(detail::first_where(list, even) == list.begin() + 1);
    CHECK(detail::first_where(list, large) == list.end());
    CHECK(detail::some_of(list, even));
    CHECK_FALSE(detail::some_of(list, large));
    CHECK(detail::is_among(6, list));
    CHECK_FALSE(detail::is_among(5, list));
}
