// Tests the conversion of a follower's match index into a lag in seconds.

#include <doctest/doctest.h>

#include <serving/status/commit_history.hpp>

using namespace raftkit;

namespace {

constexpr instant at_second(i64 second) { return instant{} + seconds(second); }

}  // namespace

TEST_CASE("the lag is the age of the oldest committed entry that a follower lacks") {
    serving::commit_history history;
    CHECK(history.lag_of({0}, at_second(1)) == duration{});
    history.record({10}, at_second(1));
    history.record({15}, at_second(1) + milliseconds(500));
    history.record({15}, at_second(2));
    history.record({30}, at_second(5));
    CHECK(history.lag_of({9}, at_second(9)) == seconds(8));
    CHECK(history.lag_of({10}, at_second(9)) == seconds(7));
    CHECK(history.lag_of({15}, at_second(9)) == seconds(4));
    CHECK(history.lag_of({30}, at_second(9)) == duration{});
}

TEST_CASE("the commit history is bounded, and idle time does not use it up") {
    constexpr i64 kept = serving::commit_history::samples_max;
    serving::commit_history history;
    for (i64 second = 1; second <= 2 * kept; ++second)
        history.record({static_cast<u64>(second)}, at_second(second));
    CHECK(history.lag_of({0}, at_second(2 * kept)) == seconds(kept - 1));
    for (i64 second = 2 * kept; second <= 4 * kept; ++second)
        history.record({2 * kept}, at_second(second));
    CHECK(history.lag_of({0}, at_second(4 * kept)) == seconds(3 * kept - 1));
}
