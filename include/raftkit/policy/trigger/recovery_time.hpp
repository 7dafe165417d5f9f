#pragma once
// Saves as often as a promise about restarts needs, whatever the load: a busy node often, an idle
// one not at all.
//
//   a restart =  restore of the newest snapshot  +  replay of what was applied since
//                restore_cost, as measured          apply_cost, as measured

#include <raftkit/base/detail/errors/options.hpp>
#include <raftkit/base/result.hpp>
#include <raftkit/concepts/policies.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace trigger {

// Due when a restart would take `bound`. A save takes nothing from the restore, so that a state
// whose restore alone takes that long must not be saved without end: replay has to be a tenth of
// the bound at least. Applies are measured with the drive's clock; without one it is never due.
struct recovery_time {
    duration bound = seconds(30);

    result<void> validate() const noexcept {
        if (bound < milliseconds(10)) return detail::option_errors.recovery_time_bound.with(bound);
        return {};
    }
    constexpr trigger_verdict due(const growth& since, instant) const noexcept {
        const bool worth_it = since.apply_cost.ns > 0 && since.apply_cost >= bound / 10;
        const bool late = since.apply_cost >= bound - since.restore_cost;
        return {worth_it && late ? "recovery_time" : nullptr};
    }
};

}  // namespace trigger

RAFTKIT_NAMESPACE_END
