#pragma once
// Detects that the host was suspended. The monotonic clock stops during a suspension, so a leader's
// lease would still seem valid although its followers are already free to elect another leader.
//
// The node checks for a suspension after a read has arrived and before it consults the lease. A
// later suspension is harmless: the read takes effect at the time of the check, when no other
// leader can have written anything.

#include <algorithm>

#include <raftkit/io/clock.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace suspension {

class watch {
public:
    /// A suspension up to this length is not reported. It counts as clock drift, which the option
    /// `lease_drift_max` allows for.
    static constexpr duration unnoticed_max = microseconds(100);

    /// Returns true if the host may have been suspended since the last call. The first call always
    /// returns true. `so_far` compares two system clocks to bound the total time spent suspended.
    /// If the bounds are far apart because the thread was preempted, the measurement is repeated.
    bool slept(clock so_far) noexcept {
        reading now = so_far();
        for (int again = 0; again < 3 && now.most - now.least > unnoticed_max; ++again)
            now = so_far();
        const bool grew = now.most - least_ > unnoticed_max;
        least_ = std::max(least_, now.least);
        return grew;
    }

private:
    duration least_{-(i64{1} << 62)};
};

}  // namespace suspension

RAFTKIT_NAMESPACE_END
