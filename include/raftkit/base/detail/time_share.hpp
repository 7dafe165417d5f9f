#pragma once
// Limits the fraction of a thread's time that is spent on one kind of work, such as the handshakes
// of unauthenticated connections. When the budget is used up, the caller must postpone that work.

#include <raftkit/base/instant.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace detail {

class time_share {
public:
    // Allows the work to use 1/`parts` of the thread's time on average. After an idle period, the
    // work may run for up to `burst` without a pause.
    constexpr time_share(i64 parts, duration burst) noexcept : parts_(parts), burst_(burst) {}

    bool has_budget(instant now) const noexcept { return available_at() <= now; }
    // Returns the time from which has_budget() is true.
    instant available_at() const noexcept { return repaid_at_ - burst_ * parts_; }
    // Deducts work that began at `from` from the budget. `took` is the work's CPU time, so that the
    // time during which the thread was descheduled does not count.
    void spend(instant from, duration took) noexcept {
        repaid_at_ = (repaid_at_ < from ? from : repaid_at_) + took * parts_;
    }

private:
    i64 parts_;
    duration burst_;
    instant repaid_at_{};
};

}  // namespace detail

RAFTKIT_NAMESPACE_END
