#pragma once
// A share of one thread's time, for work that strangers can ask for: whoever has used it up waits
// until the others have had theirs.

#include <raftkit/base/instant.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace detail {

class time_share {
public:
    // One part of `parts`; after a quiet time `burst` at once.
    constexpr time_share(i64 parts, duration burst) noexcept : parts_(parts), burst_(burst) {}

    bool has_some(instant now) const noexcept { return again() <= now; }
    instant again() const noexcept { return paid_at_ - burst_ * parts_; }
    // `took`: of the processor. A thread that stood still meanwhile did not work.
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
