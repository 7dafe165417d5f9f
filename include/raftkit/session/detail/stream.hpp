#pragma once
// The sender's side of a session: it numbers commands, and decides which of them may be sent. A
// node's own session and the remote client share it. It does no I/O and reads no clock.
//
//   ... finished ) answered() ... in flight ) next to resend ... waiting ) next_number()
//
// The table executes a session's commands in order, and rejects a command whose predecessor is
// missing. After a failed attempt, an expiry or a cancellation, the stream therefore *drains*: it
// assigns no new number until all earlier commands have finished.
//
//  - It first waits for the attempts in flight, because they may all be rejected.
//  - If no remaining command may have been executed, they all lose their numbers, and get new ones.
//  - Otherwise they are resent in order with their numbers. A gap among them would cost a round
//    trip, so the sender keeps a copy of an expired command for as long as needed_until() says.
//
// Invariant: a number is never reused, and a command that may have been executed keeps its number.

#include <algorithm>

#include <raftkit/base/instant.hpp>
#include <raftkit/base/ring.hpp>

RAFTKIT_NAMESPACE_BEGIN
namespace detail {

class session_stream {
public:
    /// Returns the value for request_key::answered.
    u64 answered() const noexcept { return slots_.first(); }
    u64 next_number() const noexcept { return slots_.end(); }
    u64 size() const noexcept { return slots_.size(); }
    /// Returns false if `number` is 0, or its command has finished or needs a new number.
    bool holds(u64 number) const noexcept {
        return slots_.contains(number) && slots_[number].state <= status::waiting;
    }
    bool is_in_flight(u64 number) const noexcept {
        return slots_.contains(number) && slots_[number].state == status::in_flight;
    }
    /// Returns true if a command may have to wait until an attempt ends.
    bool is_limited() const noexcept { return is_draining_ || window_ != unlimited; }

    /// Returns whether the command with `number` may be sent now. If the stream does not hold that
    /// number, the answer is for a new command. Ask in the order of the commands.
    bool may_send(u64 number) noexcept {
        if (in_flight_ >= window_) return window_was_full_ = true, false;
        if (!holds(number)) return !is_draining_;
        if (awaits_attempts_) return false;
        next_to_resend_ = std::max(next_to_resend_, slots_.first());
        while (next_to_resend_ < number && !blocks_successors(next_to_resend_)) ++next_to_resend_;
        return next_to_resend_ == number;
    }
    /// Records the first attempt of a new command, and returns its number. Requires may_send(0).
    u64 add(instant deadline) {
        ++in_flight_;
        slots_.push_back({deadline});
        return slots_.end() - 1;
    }
    /// Requires: may_send(number) and holds(number).
    void on_resent(u64 number) noexcept {
        RAFTKIT_ASSERT(slots_[number].state == status::waiting);
        slots_[number].state = status::in_flight;
        ++in_flight_;
    }

    /// Ends the attempt in flight for `number`, if there is one. The command will be sent again.
    void on_attempt_failed(u64 number, bool may_have_executed) noexcept {
        if (!holds(number)) return;
        slot& failed = slots_[number];
        if (may_have_executed && !std::exchange(failed.is_in_doubt, true)) ++in_doubt_;
        if (failed.state != status::in_flight) return;
        begin_drain();
        awaits_attempts_ = true;
        failed.state = status::waiting;
        --in_flight_;
        settle();
    }
    /// Halves the attempts in flight, like TCP after a loss. Call it before on_attempt_failed()
    /// for a temporary rejection. Otherwise n commands could need n * n log entries.
    void slow_down() noexcept {
        if (!awaits_attempts_) window_ = std::max<u64>(std::min(window_, in_flight_) / 2, 1);
    }
    /// Allows only one attempt in flight. Call it if an attempt has got no answer. It may be
    /// waiting in a queue, which copies of all commands would only lengthen.
    void restart_slowly() noexcept { window_ = 1; }
    void on_new_leader() noexcept { window_ = unlimited; }

    /// Records that the table has executed the command.
    void on_executed(u64 number) noexcept {
        const bool is_usual = number == slots_.first() && in_flight_ == slots_.size() &&
                              in_flight_ > 1 && !is_limited();
        if (!is_usual) return finish(number, status::executed);
        slots_.pop_front();
        --in_flight_;
    }
    /// Records that the command will not be sent again, although it may leave a gap.
    [[gnu::noinline]] void abandon(u64 number) noexcept {
        if (!holds(number)) return;
        begin_drain();
        finish(number, status::abandoned);
    }
    /// Begins to drain, and returns until when later commands depend on the one with `number`.
    instant needed_until(u64 number) noexcept {
        if (!holds(number)) return {};
        begin_drain();
        return number < last_executed_ ? instant{} : slots_[number].deadline;
    }

private:
    static constexpr u64 unlimited = ~u64{0};

    enum class status : u8 { in_flight, waiting, executed, abandoned };
    struct slot {
        // The command's deadline. While the stream drains, the latest one of its successors.
        instant deadline;
        status state = status::in_flight;
        bool is_in_doubt = false;
    };

    bool blocks_successors(u64 number) const noexcept {
        const status state = slots_[number].state;
        return state == status::waiting || (state == status::abandoned && number > last_executed_);
    }

    [[gnu::noinline]] void begin_drain() noexcept {
        if (std::exchange(is_draining_, true)) return;
        instant latest{};
        for (u64 number = slots_.end(); number-- != slots_.first();) {
            const instant own = std::exchange(slots_[number].deadline, latest);
            if (holds(number)) latest = std::max(latest, own);
        }
    }

    // The window doubles in each round trip. Expiries count, because the oldest commands may have
    // too little time left to succeed.
    [[gnu::noinline]] void finish(u64 number, status outcome) noexcept {
        if (!holds(number)) return;
        if (outcome == status::executed) last_executed_ = std::max(last_executed_, number);
        slot& finished = slots_[number];
        window_ += u64{window_ != unlimited};
        in_flight_ -= u64{finished.state == status::in_flight};
        in_doubt_ -= u64{finished.is_in_doubt};
        finished.state = outcome;
        while (!slots_.empty() && slots_.front().state > status::waiting) slots_.pop_front();
        if (in_flight_ == 0) settle();
    }

    [[gnu::noinline]] void settle() noexcept {
        if (in_flight_ != 0) return;
        awaits_attempts_ = false;
        next_to_resend_ = 0;
        if (in_doubt_ != 0) return;
        while (!slots_.empty()) slots_.pop_front();
        const bool was_needed = std::exchange(window_was_full_, false);
        if (!std::exchange(is_draining_, false) && !was_needed) window_ = unlimited;
    }

    ring<slot> slots_{1};  // By number.
    u64 in_flight_ = 0, in_doubt_ = 0, window_ = unlimited;
    u64 next_to_resend_ = 0, last_executed_ = 0;
    bool is_draining_ = false, awaits_attempts_ = false, window_was_full_ = false;
};

}  // namespace detail
RAFTKIT_NAMESPACE_END
