#pragma once
// Reads from the environment which seeds a simulation test runs.

#include <cstdlib>

#include <raftkit/base/ordinal.hpp>

namespace seed_choice {

using raftkit::u64;

inline u64 number_from(const char* name, u64 otherwise) {
    const char* text = std::getenv(name);
    return text != nullptr ? std::strtoull(text, nullptr, 10) : otherwise;
}

struct seed_range {
    u64 first, count;
};
// Returns the seeds of a test case that starts at `first` and runs about `count / part` seeds.
// RAFTKIT_SEEDS replaces `count`. RAFTKIT_FIRST_SEED replaces `first`, and `part` is then ignored.
inline seed_range seeds_from(u64 first, u64 count, u64 part = 1) {
    const u64 asked = number_from("RAFTKIT_SEEDS", count);
    if (const u64 from = number_from("RAFTKIT_FIRST_SEED", 0)) return {from, asked};
    return {first, part == 1 ? asked : asked / part + 10};
}

}  // namespace seed_choice
