#pragma once
// Uses standard library names that applications of 0.1 could rely on without including the standard
// headers. Include this file after the raftkit header under test; doctest provides none of these
// names. In the tests of precompiled mode, each source file that includes this one is a separate
// translation unit, so no other file can provide the names.

#include <doctest/doctest.h>

inline void check_headers_found() {
    std::mutex guard;
    std::condition_variable changed;
    std::counting_semaphore<2> places(2);
    std::unique_lock<std::mutex> held(guard);
    CHECK_FALSE(changed.wait_for(held, std::chrono::nanoseconds(1), [] { return false; }));
    CHECK(places.try_acquire());
    CHECK_FALSE(std::stop_source().get_token().stop_requested());
    CHECK(std::variant<int, char>('a').index() == 1);
    CHECK(std::optional<int>(3).value() == 3);
    CHECK(*std::make_unique<int>(4) == 4);
    std::vector<std::string> words{"b", "a"};
    std::sort(words.begin(), words.end());
    CHECK(std::string_view(words.front()) == "a");
    CHECK(std::span<const std::string>(words).size() == 2);
    CHECK(std::tuple<int, int>(1, 2) == std::make_tuple(1, 2));
}
