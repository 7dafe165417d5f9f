#pragma once
// The clock and the ways to crash of a simulated process, which runs one node or a host of groups.

#include <raftkit/io/clock.hpp>
#include <raftkit/testing/crash_points/cuts.hpp>
#include <raftkit/testing/sim/swarm.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace testing {

/// Says whether only the process dies, or the power fails and unsynced data is lost.
enum class death : u8 { process, power };

/// Chooses what a power cut loses: unsynced sectors, unsynced directory entries, both, or a random
/// part of them, in which case some sectors may hold garbage.
inline power_cut_odds draw_power_cut(prng dice) noexcept {
    power_cut_odds drawn =
        odds_of(one_of(dice, {crash_end::power_all, crash_end::power_names,
                              crash_end::power_sectors, crash_end::power_drawn}));
    const bool some = drawn.names == power_cut_odds::names_fate::drawn;
    if (some) drawn.garbage_per_million = one_of(dice, {0U, 200'000U});
    return drawn;
}

/// The wall-clock time of the process that is being polled, in nanoseconds since 1970.
inline thread_local i64 sim_time_of_day;
inline i64 sim_unix_ns() noexcept { return sim_time_of_day; }

/// The total time for which the host of the process that is being polled has been suspended.
inline thread_local duration sim_slept;
inline suspension::reading sim_sleep() noexcept { return {sim_slept, sim_slept}; }

/// The monotonic clock of a simulated host. The clock can drift, and it stops while the host is
/// suspended. The parameter `now` is always the simulation's time.
class host_clock {
public:
    host_clock() = default;
    /// Starts the clock at a random reading.
    host_clock(instant now, prng& dice) noexcept
        : shown_{static_cast<i64>(dice.below(10'000'000'000))}, set_at_(now) {}

    instant read(instant now) const noexcept {
        const i64 passed = std::max<i64>((now - set_at_).ns, 0);
        constexpr i64 million = 1'000'000;
        return shown_ + duration{passed + passed / million * gains_ppm_ +
                                 passed % million * gains_ppm_ / million};
    }
    /// Returns the simulation time needed for `wait` to pass on this clock, rounded up. If the
    /// clock drifts, `wait` is first capped at one hour.
    duration real_time_for(duration wait) const noexcept {
        if (gains_ppm_ == 0) return wait;
        return {(std::min(wait, minutes(60)).ns * 1'000 / (1'000'000 + gains_ppm_) + 1) * 1'000};
    }

    /// Makes the clock gain `ppm` millionths. Returns false, and does nothing, during a suspension.
    bool set_drift(instant now, i64 ppm) noexcept {
        if (!suspend(now, {})) return false;
        gains_ppm_ = ppm;
        return true;
    }
    /// Stops the clock for `how_long`. Returns false, and does nothing, if it is stopped already.
    bool suspend(instant now, duration how_long) noexcept {
        if (set_at_ > now) return false;
        shown_ = read(now);
        set_at_ = now + how_long;
        return true;
    }
    /// Shortens a suspension that would last beyond `latest`.
    void resume_by(instant latest) noexcept { set_at_ = std::min(set_at_, latest); }

private:
    // The clock shows `shown_` until the simulation's time is `set_at_`, and runs from then on.
    instant shown_, set_at_;
    i64 gains_ppm_ = 0;
};

}  // namespace testing

RAFTKIT_NAMESPACE_END
