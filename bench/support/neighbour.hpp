#pragma once
// Virtual processors share their cores with strangers. While one of those works, fewer instructions
// run at once, and a latency stays what it was: that changes a ratio between code of either kind.
// So a round is judged by how long work takes that keeps all units busy, before it and after it.

#include <benchmark/benchmark.h>

#include <algorithm>
#include <array>
#include <chrono>
#include <cstdint>

namespace bench {

inline constexpr const char* width_counter = "core_width_ns";
inline constexpr double width_disturbed = 1.1;  // times the best of a run

// A build that is not optimised only shows that a bench runs.
#if defined(__OPTIMIZE__)
inline constexpr bool optimised = true;
#else
inline constexpr bool optimised = false;
#endif

// The speeds of inlined copies of this function can differ by more than `width_disturbed`.
[[gnu::noinline]] inline double core_width_ns() {
    if (!optimised) return 0;  // the time of the loop below would vary by itself
    constexpr std::uint64_t rounds = 20'000;
    std::array<std::uint64_t, 16> lanes{};
    for (std::uint64_t at = 0; at < lanes.size(); ++at) lanes[at] = at + 1;
    const auto begun = std::chrono::steady_clock::now();
    for (std::uint64_t round = 0; round < rounds; ++round) {
        for (std::uint64_t& each : lanes) each += (each >> 7) ^ round;
    }
    benchmark::DoNotOptimize(lanes);
    const std::chrono::duration<double, std::nano> took = std::chrono::steady_clock::now() - begun;
    return took.count() / rounds;
}

// Lives as long as a round, which begins in a quiet moment if there is one within a second.
class neighbour_watch {
public:
    explicit neighbour_watch(benchmark::State& state) : state_(state) {
        static double best = core_width_ns();
        const auto until = std::chrono::steady_clock::now() + std::chrono::seconds(1);
        do {
            before_ = core_width_ns();
            best = std::min(best, before_);
        } while (before_ > best * width_disturbed && std::chrono::steady_clock::now() < until);
    }
    neighbour_watch(const neighbour_watch&) = delete;
    ~neighbour_watch() { state_.counters[width_counter] = std::max(before_, core_width_ns()); }

private:
    benchmark::State& state_;
    double before_ = 0;
};

}  // namespace bench
