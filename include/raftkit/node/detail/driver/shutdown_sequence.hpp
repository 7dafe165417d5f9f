#pragma once
// Times the steps of a graceful shutdown. A leader first transfers leadership. A snapshot that is
// being saved then has until the deadline to finish. Snapshot transfers and installs are cancelled.
//
// Invariant: the deadline only moves earlier. Event loop only.

#include <raftkit/node/detail/driver/node_state.hpp>
#include <raftkit/snapshot/coordinator.hpp>

RAFTKIT_NAMESPACE_BEGIN
namespace detail {

class shutdown_sequence {
public:
    explicit shutdown_sequence(node_state& state) noexcept : state_(state) {}

    /// Sets or shortens the deadline of the shutdown, and returns it.
    instant limit_to(instant deadline) noexcept {
        return close_at_ = earliest(close_at_, deadline);
    }

    /// Returns the time until which a last snapshot and the background tasks may run.
    instant last_snapshot_deadline() const noexcept {
        const bool saves = state_.options.close_timeout.ns > 0 && !state_.failure;
        if (!saves) return state_.now;
        // The snapshot and archive components take a deadline of `never` to mean "not closing".
        constexpr instant latest{never.ns - 1};
        return earliest(earliest(close_at_, latest), state_.now + state_.options.close_timeout);
    }

    void transfer_leadership() noexcept {
        RAFTKIT_ASSERT(state_.closing);
        if (!state_.leads() || state_.failure || close_at_ <= state_.now) return;
        transferring_ = bool(state_.succession.transfer(core::transfer_reason::closing));
        const duration timeout = std::min(state_.options.election_timeout_min, transfer_max);
        transfer_until_ = earliest(close_at_, state_.now + timeout);
    }
    void on_transfer_completed() noexcept { transferring_ = false; }

    /// Returns true once the leadership transfer and all snapshot work are over. `snapshots` may
    /// be null if open() has not succeeded.
    bool advance(auto* snapshots) noexcept {
        RAFTKIT_ASSERT(state_.closing);
        transferring_ = transferring_ && state_.leads() && state_.core->status().transfer_target &&
                        state_.now < transfer_until_;
        if (transferring_) return false;
        if (snapshots == nullptr || snapshots->idle()) return true;
        const bool saving = snapshots->saves().phase() != save_phase::idle;
        const bool late = state_.now >= close_at_;
        // Cancelling the snapshot transfers can allow a new snapshot save to begin. cancel_all() is
        // therefore called again at the deadline.
        if (late ? !cancelled_at_deadline_ : !saving && !cancelled_) {
            cancelled_ = true;
            cancelled_at_deadline_ = late;
            snapshots->cancel_all();
        }
        return snapshots->idle();
    }

    instant deadline() const noexcept {
        return earliest(state_.now < close_at_ ? close_at_ : never,
                        transferring_ ? transfer_until_ : never);
    }

private:
    // The longest wait for the leadership transfer. It is short because a successful transfer takes
    // only a round trip or two, and the caller of stop() is waiting.
    static constexpr duration transfer_max = seconds(1);

    node_state& state_;
    instant close_at_ = never, transfer_until_ = never;
    bool transferring_ = false, cancelled_ = false, cancelled_at_deadline_ = false;
};

}  // namespace detail
RAFTKIT_NAMESPACE_END
