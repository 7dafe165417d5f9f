#pragma once
// Limits the fraction of a thread's time that is spent on one kind of work, such as the handshakes
// of unauthenticated connections. When the budget is used up, the caller must postpone that work.

#include <raftkit/base/instant.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace detail {

class time_share {
public:
    // Allows 1/`parts` of the thread's time, and up to `burst` at once after an idle period.
    constexpr time_share(i64 parts, duration burst) noexcept : parts_(parts), burst_(burst) {}

    bool has_some(instant now) const noexcept { return again() <= now; }
    // Returns the time from which has_some() is true.
    instant again() const noexcept { return paid_at_ - burst_ * parts_; }
    // Charges work that began at `from`. `took` is CPU time, so that the time during which the
    // thread was descheduled is not charged.
    void spend(instant from, duration took) noexcept {
        paid_at_ = (paid_at_ < from ? from : paid_at_) + took * parts_;
    }

private:
    i64 parts_;
    duration burst_;
    instant paid_at_{};
};

}  // namespace detail

RAFTKIT_NAMESPACE_END
