#include <raftkit/base/instant.hpp>

#include <chrono>

#include <doctest/doctest.h>

using namespace raftkit;

TEST_CASE("never stays never under every addition and subtraction of a duration") {
    CHECK(never + seconds(1) == never);
    CHECK(never - seconds(1) == never);
    CHECK(instant{never.ns - 5} + duration{6} == never);
    CHECK(instant{never.ns - 5} + duration{5} == never);
    CHECK(instant{never.ns - 5} + duration{4} < never);
}

TEST_CASE("instants and durations add up") {
    const instant start{1'000};
    CHECK(start + duration{-400} == instant{600});
    CHECK((start + milliseconds(2)) - start == microseconds(2'000));
    CHECK(seconds(3) / 2 == milliseconds(1'500));
    CHECK(minutes(2) == seconds(60) * 2);
    CHECK(start - duration{1} < start);
    CHECK(earliest(start, never) == start);
    CHECK(earliest(never, start) == start);
}

TEST_CASE("a std::chrono duration converts exactly, and saturates") {
    using namespace std::chrono_literals;
    using fraction = std::chrono::duration<double>;
    CHECK(duration::from(5s).ns == 5'000'000'000);
    CHECK(duration::from(-3us).ns == -3'000);
    CHECK(duration::from(fraction(0.3)).ns == 300'000'000);
    CHECK(duration::from(std::chrono::duration<int, std::ratio<1, 3>>(2)).ns == 666'666'667);
    CHECK(duration::from(std::chrono::nanoseconds(never.ns - 1)).ns == never.ns - 1);
    CHECK(instant{1} + std::chrono::hours::max() == never);
    CHECK(duration::from(std::chrono::hours::min()).ns == -never.ns);
    CHECK(duration::from(fraction(std::numeric_limits<double>::quiet_NaN())).ns == 0);
}

TEST_CASE("a duration stays an aggregate, and mixes with those of std::chrono") {
    using namespace std::chrono_literals;
    duration time{.ns = 1};
    time = 2ms;
    CHECK(time.ns == 2'000'000);
    CHECK((time + 1ms == 3ms && time - 1ms < 2ms && 1ms < time));
    CHECK((instant{5'000} - 2us).ns == 3'000);
    time = {7};
    CHECK(time.ns == 7);
}

TEST_CASE("arithmetic on very long durations saturates in both directions") {
    constexpr duration longest{never.ns}, most_negative{-never.ns};
    static_assert(longest + seconds(1) == longest);
    CHECK(most_negative + seconds(-1) == most_negative);
    CHECK(longest - seconds(-1) == longest);
    CHECK(most_negative - seconds(1) == most_negative);
    CHECK(longest * 2 == longest);
    CHECK(longest * -2 == most_negative);
    for (const auto unit : {microseconds, milliseconds, seconds, minutes}) {
        CHECK(unit(never.ns) == longest);
        CHECK(unit(-never.ns) == most_negative);
    }
    CHECK(never - instant{-5} == longest);
    CHECK(instant{-5} - longest == instant{-never.ns});
    CHECK(instant{-5} + most_negative == instant{-never.ns});
}
