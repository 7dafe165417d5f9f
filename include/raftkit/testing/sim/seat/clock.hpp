#pragma once
// Part of testing/sim/seat.hpp, which includes it: the clock of a simulated host. The clock can
// drift, and it stops while the host is suspended.

#include <raftkit/testing/sim/seat.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace testing {

// Suspends the host: the node does no work and its clock stops. The caller is responsible for
// cutting its network links.
inline void sim_seat::sleep(duration how_long) {
    const instant now = in_->time.now();
    if (set_at_ > now) return;  // already suspended
    shown_ = local(now);
    set_at_ = paused_until_ = now + how_long;
    slept_ = slept_ + how_long;
}

inline void sim_seat::set_clock(i64 ppm) {
    if (set_at_ > in_->time.now()) return;  // the drift cannot change during a suspension
    shown_ = local(in_->time.now());
    set_at_ = in_->time.now();
    gains_ppm_ = ppm;
    nudge();  // the node's deadlines now fall at different simulation times
}

inline instant sim_seat::local(instant at) const noexcept {
    const i64 passed = std::max<i64>((at - set_at_).ns, 0);
    constexpr i64 million = 1'000'000;
    return shown_ + duration{passed + passed / million * gains_ppm_ +
                             passed % million * gains_ppm_ / million};
}
// Returns the simulation time needed for `local_wait` to pass on the node's clock, rounded up. If
// the clock drifts, `local_wait` is first capped at one hour.
inline duration sim_seat::real(duration local_wait) const noexcept {
    if (gains_ppm_ == 0) return local_wait;
    const i64 wait = std::min(local_wait, minutes(60)).ns;
    return {(wait * 1'000 / (1'000'000 + gains_ppm_) + 1) * 1'000};
}

}  // namespace testing

RAFTKIT_NAMESPACE_END
