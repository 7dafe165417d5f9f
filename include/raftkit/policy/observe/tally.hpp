#pragma once
// Numbers with one writer, the raft context, and any readers: counting is a plain add, and a copy
// is a reading. What is read belongs together only number by number.

#include <algorithm>
#include <array>
#include <atomic>

#include <raftkit/base/instant.hpp>

RAFTKIT_NAMESPACE_BEGIN

template <class Value>
class shown {
public:
    shown() noexcept = default;
    explicit shown(Value first) noexcept : value_(first) {}
    shown(const shown& other) noexcept : value_(other.value()) {}
    shown& operator=(const shown& other) noexcept {
        set(other.value());
        return *this;
    }
    Value value() const noexcept { return value_.load(std::memory_order_relaxed); }
    void set(Value now) noexcept { value_.store(now, std::memory_order_relaxed); }

private:
    std::atomic<Value> value_{};
};

inline constexpr u64 unmeasured = ~u64{0};  // no reading yet: 0 is one

class tally : public shown<u64> {
public:
    void add(u64 more = 1) noexcept { set(value() + more); }
};

// Bounds of buckets; durations in nanoseconds.
using bucket_bounds = std::array<u64, 15>;
inline constexpr u64 one_us = 1'000, one_ms = 1'000 * one_us, one_second = 1'000 * one_ms;
inline constexpr bucket_bounds disk_times = {25 * one_us,  50 * one_us, 100 * one_us,  250 * one_us,
                                             500 * one_us, one_ms,      5 * one_ms,    10 * one_ms,
                                             25 * one_ms,  50 * one_ms, 100 * one_ms,  250 * one_ms,
                                             500 * one_ms, one_second,  5 * one_second};
inline constexpr bucket_bounds job_times = {
    one_ms,          5 * one_ms,      10 * one_ms,     50 * one_ms,      100 * one_ms,
    250 * one_ms,    500 * one_ms,    one_second,      2500 * one_ms,    5 * one_second,
    10 * one_second, 30 * one_second, 60 * one_second, 300 * one_second, 1800 * one_second};
inline constexpr bucket_bounds sizes = [] {
    bucket_bounds made{};
    for (u64 i = 0, bytes = 1024; i < made.size(); ++i, bytes *= 4) made[i] = bytes;
    return made;  // 1 KiB to 256 GiB
}();

// Each bucket counts what is above the bound before it and at most its own; the last one the rest.
class histogram {
public:
    explicit constexpr histogram(const bucket_bounds& bounds) noexcept : bounds_(&bounds) {}

    void add(u64 value) noexcept {
        const auto at = std::lower_bound(bounds_->begin(), bounds_->end(), value);
        counts_[static_cast<std::size_t>(at - bounds_->begin())].add();
        sum_.add(value);
    }
    // A clock that went back says 0.
    void add(duration took) noexcept { add(took.ns < 0 ? 0 : static_cast<u64>(took.ns)); }
    void add(detail::chrono_duration auto took) noexcept { add(duration::from(took)); }

    const bucket_bounds& bounds() const noexcept { return *bounds_; }
    u64 count(std::size_t bucket) const noexcept { return counts_[bucket].value(); }
    u64 count() const noexcept {
        u64 all = 0;
        for (const tally& each : counts_) all += each.value();
        return all;
    }
    u64 sum() const noexcept { return sum_.value(); }

private:
    const bucket_bounds* bounds_;
    std::array<tally, std::tuple_size_v<bucket_bounds> + 1> counts_{};
    tally sum_{};
};

RAFTKIT_NAMESPACE_END
