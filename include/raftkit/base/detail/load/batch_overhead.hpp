#pragma once
// Estimates the part of a batch's duration that does not depend on its size, such as a slow fsync.
//
// A pipeline with a large overhead looks saturated at any load. If its queue were limited to less
// than two batches, the batches would shrink without getting faster, and the goodput would fall to
// a fraction of the capacity. The class therefore compares the typical batch with an earlier one of
// another size, and extrapolates linearly to a size of zero.

#include <algorithm>

#include <raftkit/base/detail/load/work_sample.hpp>

RAFTKIT_NAMESPACE_BEGIN
namespace detail {

class batch_overhead {
public:
    static constexpr duration allowance_max = milliseconds(200);

    void add(work_sample batch) noexcept {
        recent_ = batch + work_sample{recent_.units - recent_.units / weight,
                                      recent_.time - recent_.time / weight};
        const bool has_shrunk = recent_.units < earlier_.units;
        const work_sample small = has_shrunk ? recent_ : earlier_;
        const work_sample large = has_shrunk ? earlier_ : recent_;
        // A difference of one unit per batch may be due to rounding.
        if (large.units * 5 > small.units * 6 && large.units - small.units > weight) {
            const duration measured = allowance_for(overhead_of(small, large) / weight);
            allowance_ = std::clamp((allowance_ + measured) / 2, duration{}, allowance_max);
            earlier_ = recent_;
        }
        // The allowance decays, so that a wrong estimate does not persist at a constant batch size.
        allowance_ = allowance_ - allowance_ / 64;
    }
    /// Corrects the estimate with the duration of a whole round, which includes the overhead.
    void limit_to(duration round) noexcept {
        allowance_ = std::clamp(allowance_for(round), duration{}, allowance_);
    }
    /// Returns the latency for which the limit of a queue should allow.
    duration allowance() const noexcept { return allowance_; }

private:
    static constexpr u32 weight = 4;  // A smoothed sample is the sum of about this many batches.

    static duration overhead_of(work_sample small, work_sample large) noexcept {
        const work_sample extra{large.units - small.units,
                                std::max(large.time - small.time, duration{})};
        return small.time - extra.time_for(small.units);
    }
    // admission_rule::short_delay already covers an overhead of 25 ms. A factor above 1 lets the
    // batches grow again. A negative result lowers the estimate faster.
    static duration allowance_for(duration overhead) noexcept {
        const duration wanted = (overhead - milliseconds(25)) * 5 / 2;
        return std::clamp(wanted, duration{} - allowance_max, allowance_max * 2);
    }

    work_sample recent_, earlier_;
    duration allowance_;
};

}  // namespace detail
RAFTKIT_NAMESPACE_END
