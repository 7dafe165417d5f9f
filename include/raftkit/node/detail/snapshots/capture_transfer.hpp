#pragma once
// Transfers leadership before a slow capture, so that the cluster accepts writes meanwhile. The
// snapshot saver creates one object for each such capture.
//
// Invariant: at most one transfer is attempted, and the capture is released within two election
// timeouts of that attempt, whatever its outcome.

#include <raftkit/node/detail/driver/node_state.hpp>

RAFTKIT_NAMESPACE_BEGIN
namespace detail {

class capture_transfer {
public:
    /// `pause` is the expected duration of the capture.
    capture_transfer(node_state& state, duration pause) noexcept : state_(state), pause_(pause) {}

    /// Returns true while the capture must wait.
    bool advance() noexcept {
        if (state_.closing) return false;
        if (has_attempted_) {
            // The successor may need this node's vote.
            const bool settled = state_.leader() && !state_.core->status().transfer_target;
            return !settled && state_.now < wait_until_;
        }
        // The other voters must be able to commit without this node.
        if (!state_.leads() || !state_.core->followers_keep_up({}) ||
            state_.pauses().is_any_peer_paused(state_.now))
            return false;
        constexpr auto reason = core::transfer_reason::slow_capture;
        const auto helps = [this](const successor& voter) { return is_worth_transfer(voter); };
        const node_id target = state_.succession.choose(reason, helps).id;
        if (!target) return false;
        // Followers whose triggers fire at the same entry need time to announce their captures.
        if (wait_until_ == never) wait_until_ = state_.now + state_.options.heartbeat_interval * 3;
        if (state_.now < wait_until_) return true;
        has_attempted_ = true;
        wait_until_ = state_.now + state_.options.election_timeout_min * 2;
        (void)state_.succession.transfer(reason, target);  // Another transfer may be running.
        return true;
    }
    instant deadline() const noexcept { return wait_until_; }

private:
    // If the followers will wait for the capture, a transfer only helps a cluster that is writing,
    // and a successor of lower priority would soon return leadership.
    bool is_worth_transfer(const successor& voter) const noexcept {
        const node_options& options = state_.options;
        if (voter.stored < state_.core->commit()) return false;
        if (voter.health == fitness::unknown) return true;
        if (pause_ >= capture_pauses::limit(options.for_core()) / 2) return true;
        return voter.priority >= options.priority &&
               state_.now - state_.appended_at < options.election_timeout_min;
    }

    node_state& state_;
    duration pause_;
    instant wait_until_ = never;
    bool has_attempted_ = false;
};

}  // namespace detail
RAFTKIT_NAMESPACE_END
