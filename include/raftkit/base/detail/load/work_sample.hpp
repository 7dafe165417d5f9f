#pragma once
// An amount of work and the time that it took, from which the time for other amounts is predicted.

#include <raftkit/base/instant.hpp>

RAFTKIT_NAMESPACE_BEGIN
namespace detail {

struct work_sample {
    /// Returns the time for `amount` units at this sample's rate, or 0 if the sample is empty.
    /// The result is at most a day, so callers can add and scale it.
    duration time_for(u64 amount) const noexcept {
        if (units == 0) return {};
        constexpr double day_ns = 86'400e9;
        const double ns = as_double(time.ns) * as_double(amount) / as_double(units);
        return {static_cast<i64>(ns < day_ns ? ns : day_ns)};
    }
    /// Returns how many units fit into `budget` at this sample's rate.
    u64 units_in(duration budget) const noexcept {
        constexpr double units_max = 1e15;
        const double amount = as_double(budget.ns) * as_double(units) / as_double(time.ns + 1);
        return static_cast<u64>(amount < units_max ? amount : units_max);
    }

    friend work_sample operator+(work_sample a, work_sample b) noexcept {
        return {a.units + b.units, a.time + b.time};
    }
    friend work_sample operator-(work_sample a, work_sample b) noexcept {
        return {a.units - b.units, a.time - b.time};
    }

    u64 units = 0;
    duration time;

private:
    static double as_double(auto value) noexcept {
        return static_cast<double>(static_cast<i64>(value));
    }
};

}  // namespace detail
RAFTKIT_NAMESPACE_END
