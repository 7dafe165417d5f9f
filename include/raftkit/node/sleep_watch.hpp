#pragma once
// Detects that the host was suspended. The monotonic clock stops during a suspension, so a leader's
// lease would still seem valid although its followers' promises have expired.
//
// The node checks after a read has arrived and before it consults the lease. A suspension after
// the check is harmless, because no other leader can have written anything before the check.

#include <algorithm>

#include <raftkit/io/clock.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace suspension {

class watch {
public:
    /// A shorter suspension counts as clock drift, which `lease_drift_max` covers.
    static constexpr duration unnoticed_max = microseconds(100);

    /// Returns true if the host may have been suspended since the last call, and so always on the
    /// first call. The clocks are read again if the thread was preempted between the two readings.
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
