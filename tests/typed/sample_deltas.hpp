#pragma once
// A state with containers in every position that a delta can patch, and random changes to it.

#include <array>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include <raftkit/base/prng.hpp>
#include <raftkit/typed/cow.hpp>

#include <typed/sample_values.hpp>

namespace sample {

/// Makes 2n and 2n + 1 equivalent keys.
struct by_half {
    bool operator()(raftkit::u64 a, raftkit::u64 b) const { return a / 2 < b / 2; }
};

template <template <class...> class Map, template <class...> class Set>
struct catalog {
    using u64 = raftkit::u64;
    u64 revision = 0;
    std::array<Map<u64, std::string>, 2> shards;
    std::optional<Set<std::vector<u64>>> paths;  // Such keys need a trial.
    Map<u64, std::pair<u64, Set<u64, by_half>>, by_half> nested;
    Map<u64, catalog> children;
    raftkit::typed::added<1, Set<u64>> index;
};
using cow_catalog = catalog<raftkit::typed::cow_map, raftkit::typed::cow_set>;
using standard_catalog = catalog<std::map, std::set>;

inline void change(cow_catalog& state, raftkit::prng& random) {
    const raftkit::u64 key = random.below(3000), small = key % 12;
    auto& shard = state.shards[random.below(2)];
    ++state.revision;
    switch (random.below(random.chance(50'000) ? 13 : 8)) {
        case 0: return void(shard.insert_or_assign(key, std::to_string(state.revision)));
        case 1: return shard.update(small, [](std::string& text) { text += '+'; });
        case 2: return void(shard.erase(shard.lower_bound(key), shard.lower_bound(key + small)));
        case 3:
            if (!state.paths) state.paths.emplace();
            return void(state.paths->insert(std::vector{small, key}));
        case 4:
            return state.nested.update(small, [&](auto& inner) {
                inner.first += inner.second.erase(key % 17);
                inner.second.insert(key % 17);
            });
        case 5: state.nested.erase(small); return void(state.nested.try_emplace(small));
        case 6: return state.children.update(key % 2, [&](auto& child) { change(child, random); });
        case 7:
            if (!state.index) state.index.emplace();
            return void(state.index->insert(key));
        case 8: return state.shards[0].swap(state.shards[1]);
        case 9: return void(shard = state.shards[0]);
        case 10: return shard.clear();
        case 11: return state.paths.reset();
        default: return state.index.reset();
    }
}

template <class T>
void append_delta(std::vector<std::byte>& chain, const T& base, const T& current) {
    const auto append = [&](raftkit::byte_span block) {
        chain.insert(chain.end(), block.begin(), block.end());
        return true;
    };
    const raftkit::error why = raftkit::detail::binary_format::write_delta(
        base, current, raftkit::detail::byte_output(&append));
    RAFTKIT_ASSERT(!why);
}

template <class T>
raftkit::error read_chain(raftkit::byte_span chain, T& state) {
    namespace format = raftkit::detail::binary_format;
    return format::delta_reader(format::decoder<>(chain)).read_chain(state);
}

/// Returns the encoding of `state`, followed by the deltas of `links` rounds of changes to it.
inline std::vector<std::byte> random_chain(cow_catalog& state, raftkit::u64 seed, int links) {
    raftkit::prng random(seed);
    std::vector<std::byte> chain = encoded(state);
    for (int link = 0; link < links; ++link) {
        const cow_catalog base = state;
        for (auto left = random.below(30); left != 0; --left) change(state, random);
        append_delta(chain, base, state);
    }
    return chain;
}

}  // namespace sample
