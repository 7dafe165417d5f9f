// Uses copies of a typed::cow_map on several threads. ThreadSanitizer also runs this file.
#include <raftkit/typed/cow.hpp>

#include <raftkit/base/prng.hpp>

#include <doctest/doctest.h>

#include <array>
#include <atomic>
#include <thread>

using namespace raftkit;

TEST_CASE("other threads read, change and destroy copies while a cow_map changes") {
    using accounts = typed::cow_map<u64, u64>;
    constexpr u64 keys = 1200;
    // Moving balances between accounts keeps their sum.
    const auto move_balances = [](accounts& all, prng& random) {
        for (int step = 0; step < 200; ++step) {
            const auto closed = all.lower_bound(random.below(keys));
            if (closed == all.end()) continue;
            const u64 balance = closed->second;
            all.erase(closed);
            all.update(random.below(keys), [&](u64& held) { held += balance; });
            all.try_emplace(random.below(keys));
        }
    };
    accounts live;
    for (u64 key = 0; key < keys; ++key) live.emplace(key, 1U);
    prng random(1);
    for (int round = 0; round < 20; ++round) {
        std::array<u64, 2> sums{};
        std::array<std::thread, 2> threads;
        // Relaxed operations leave all synchronization to the map's reference counts.
        std::atomic<std::size_t> finished{0};
        for (std::size_t k = 0; k < threads.size(); ++k) {
            threads[k] = std::thread([&, k, copy = live, own = prng(random.next())]() mutable {
                if (k == 0) move_balances(copy, own);
                for (const auto& each : copy) sums[k] += each.second;
                copy.clear();
                finished.fetch_add(1, std::memory_order_relaxed);
            });
        }
        move_balances(live, random);
        while (finished.load(std::memory_order_relaxed) < threads.size()) std::this_thread::yield();
        move_balances(live, random);
        for (std::thread& each : threads) each.join();
        REQUIRE(sums == std::array{keys, keys});
    }
}
