#pragma once
// Detects a component that leaks space, through the fixture's bytes_used().

#include <raftkit/base/ordinal.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace conform::detail {

inline constexpr u32 round_bytes = 256U << 10;

// Calls `round(number)` repeatedly, which must write and then discard `round_bytes`. Returns true
// if all rounds succeed and the space in use levels off. A database need not shrink its files, so
// only the growth after the first 8 MiB counts.
template <class Fixture, class Round>
bool reuses_space(Fixture& fixture, Round round) {
    constexpr u64 rounds = 32;
    u64 halfway = 0;
    for (u64 number = 1; number <= 2 * rounds; ++number) {
        if (!round(number)) return false;
        if (number == rounds) halfway = fixture.bytes_used();
    }
    return fixture.bytes_used() < halfway + rounds * round_bytes / 2;
}

}  // namespace conform::detail

RAFTKIT_NAMESPACE_END
