#pragma once
// Limits the attempts of a node's own session after a rejection, like TCP's slow start. The session
// table executes these requests in order, so each successor of a rejected request costs a log entry
// and is rejected too. Without a limit, n requests could need n * n entries.

#include <raftkit/base/ordinal.hpp>

RAFTKIT_NAMESPACE_BEGIN
namespace detail {

class session_pacer {
public:
    bool is_limited() const noexcept { return limit_ != unlimited; }
    /// Lets only the oldest undecided request proceed.
    void on_rejected() noexcept {
        limit_ = 1;
        remaining_ = 0;
    }
    /// Raises the limit for a request that was decided or has expired, which doubles it in each
    /// round trip. Expiries count, because the oldest requests may have too little time to commit.
    void on_finished() noexcept { limit_ += is_limited(); }

    /// A scan calls visit() for the session's open requests from the oldest to the newest. It asks
    /// has_room() for each undecided one, and then calls count() unless the request has completed.
    void begin_scan() noexcept {
        remaining_ = limit_;
        visited_ = 0;
    }
    /// Allows no attempt after a gap in the numbers, because the table would reject it.
    void visit(u64 sequence) noexcept {
        if (is_limited() && visited_ != 0 && sequence > visited_ + 1) remaining_ = 0;
        visited_ = sequence;
    }
    bool has_room() const noexcept { return remaining_ != 0; }
    void count() noexcept { remaining_ -= has_room(); }
    /// Removes the limit if it has delayed no request.
    void end_scan() noexcept {
        if (has_room()) *this = {};
    }

private:
    static constexpr u64 unlimited = ~u64{0};

    u64 limit_ = unlimited, remaining_ = unlimited, visited_ = 0;
};

}  // namespace detail
RAFTKIT_NAMESPACE_END
