#pragma once
// Transfers leadership before a slow capture, so that the cluster accepts writes meanwhile. The
// snapshot saver requests this with capture_stage::awaits_transfer.
//
// Invariant: the duty attempts at most one transfer per capture, and releases the capture within
// two election timeouts of that attempt, whatever its outcome.

#include <raftkit/node/detail/leader/leader_duty.hpp>

RAFTKIT_NAMESPACE_BEGIN
namespace detail {

class capture_transfer : public leader_duty {
public:
    explicit capture_transfer(const auto& context) noexcept
        : leader_duty(context.state), peers_(context.peers) {}

    void advance() noexcept {
        if (state_.capture == capture_stage::awaits_transfer) {
            if (!state_.closing && advance_transfer()) return;
            state_.capture = capture_stage::released;
        }
        wait_until_ = never;
        has_attempted_ = false;
    }
    instant deadline() const noexcept {
        return state_.capture == capture_stage::released ? state_.now : wait_until_;
    }

private:
    // Returns true while the capture must wait.
    bool advance_transfer() noexcept {
        if (has_attempted_) {
            // The successor may need this node's vote.
            const bool settled = state_.leader() && !state_.core->status().transfer_target;
            return !settled && state_.now < wait_until_;
        }
        const node_id successor = choose_successor();
        if (!successor) return false;
        // Followers whose triggers fire at the same entry need time to announce their captures.
        if (wait_until_ == never) wait_until_ = state_.now + state_.options.heartbeat_interval * 3;
        if (state_.now < wait_until_) return true;
        has_attempted_ = true;
        wait_until_ = state_.now + state_.options.election_timeout_min * 2;
        (void)state_.core->transfer_to(successor);  // It fails only if another transfer is running.
        return true;
    }

    // Returns 0 unless the other voters can commit without this node.
    node_id choose_successor() const noexcept {
        if (!state_.leads() || !state_.core->followers_keep_up({}) ||
            state_.pauses().is_any_peer_paused(state_.now))
            return {};
        const core::status& now = state_.core->status();
        for (u32 i = 0; i < now.peer_count; ++i) {
            const core::peer_status& peer = now.peers[i];
            if (peer.role == member_role::voter && peer.active && peer.reachable &&
                peer.match >= now.commit && is_worth_transfer(peers_.running_at(peer.id)))
                return peer.id;
        }
        return {};
    }

    // If the followers will wait for the capture, a transfer only helps a cluster that is writing,
    // and a successor of lower priority would soon return leadership. A witness and an unhealthy
    // node announce priority 0.
    bool is_worth_transfer(const core::about* successor) const noexcept {
        if (successor == nullptr || successor->speaks_max < 2) return true;
        if (successor->priority == 0 || !core::can_follow(*successor, state_.core->members()))
            return false;
        const node_options& options = state_.options;
        if (state_.last_capture_took >= capture_pauses::limit(options.for_core()) / 2) return true;
        return successor->priority >= options.priority &&
               state_.now - state_.appended_at < options.election_timeout_min;
    }

    const core::peer_programs& peers_;
    instant wait_until_ = never;
    bool has_attempted_ = false;
};

}  // namespace detail
RAFTKIT_NAMESPACE_END
