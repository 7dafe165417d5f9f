#pragma once
// Transfers leadership away from a leader whose disk is slow or full. The leader compares itself
// with its followers, so no latency threshold is needed.
//
//   Observation                                    Action
//   An entry that followers committed an election  Transfer to the most up-to-date follower, and
//   timeout ago is still not durable here.         step down if that transfer does not complete.
//   The log has had no space for a proposal for    Transfer to the voter that led longest ago. Do
//   one second.                                    so rarely, because all disks may be full.
//
// In both cases the node delays its campaigns for a minute, so it leads again only if no other node
// can.
//
// Invariant: every transfer that this duty starts has a reason, which the observer receives with
// the role change.

#include <raftkit/base/detail/lean_vector.hpp>
#include <raftkit/node/detail/leader/leader_duty.hpp>
#include <raftkit/node/detail/requests/log_admission.hpp>

RAFTKIT_NAMESPACE_BEGIN
namespace detail {

template <class Admission>
class leader_health : public leader_duty {
public:
    explicit leader_health(const auto& context) noexcept
        : leader_duty(context.state), admission_(context.admission) {}

    void advance() noexcept {
        if (!state_.leads() || state_.closing) return;
        const core::status& now = state_.core->status();
        // If the leadership transfer has ended and this node still leads, its reason no longer
        // applies.
        if (!now.transfer_target && !transfer_begun_) reason_ = {};
        check_disk_speed(now);
        const space_shortage shortage = admission_.recheck_shortage();
        if (shortage == space_shortage::persists) transfer_for_space(now);
        if (shortage == space_shortage::resolved) full_disk_ = {};
    }

    void on_role_change(const role_change& now) noexcept {
        if (now.leader) {
            past_leaders_.erase_if([&](const auto& known) { return known.first == now.leader; });
            if (past_leaders_.size() == peers_max) past_leaders_.erase(past_leaders_.begin());
            past_leaders_.push_back({now.leader, now.term});
        }
        if (now.role == role_kind::leader) {
            awaited_commit_ = {};
            transfer_begun_ = false;
            admission_.forget_shortage();
            reason_ = {};
        }
        if (reason_) unhealthy_until_ = state_.now + minutes(1);
        lacked_space_ |= reason_.code == errc::no_space;
    }
    /// Returns the disk problem for which this node gave up leadership, and clears it. Returns no
    /// error if the last role change had another cause.
    error take_step_down_reason() noexcept { return std::exchange(reason_, error{}); }

    /// Returns true if the node is fit to serve as a leader. A witness never is, because it leads
    /// only to pass its entries to the other voters.
    bool can_lead() noexcept {
        if (lacked_space_ && state_.now >= unhealthy_until_) {
            lacked_space_ = !admission_.has_space_for(state_.options.message_bytes_max);
            if (lacked_space_) unhealthy_until_ = state_.now + minutes(1);
        }
        return state_.phase == node_phase::serving && !state_.closing && !state_.is_witness &&
               state_.now >= unhealthy_until_;
    }

private:
    struct backoff {
        duration pause{};
        instant until{};
        void extend(instant now, duration first, duration longest) noexcept {
            pause = pause.ns == 0 ? first : std::min(pause * 2, longest);
            until = now + pause;
        }
    };

    // Transfers leadership if committed entries take too long to become durable on this leader.
    // While its disk hangs, a leader still sends heartbeats and commits entries, so no follower
    // campaigns. But it applies only locally durable entries, so its clients get no replies.
    void check_disk_speed(const core::status& now) noexcept {
        if (now.stable >= awaited_commit_) {
            awaited_commit_ = now.commit > now.stable ? now.commit : index_t{};
            stable_before_ = now.stable;
            awaited_since_ = state_.now;
            transfer_begun_ = false;
            return;
        }
        if (state_.now < awaited_since_ + state_.options.election_timeout_min) return;
        if (now.transfer_target) return;
        const error why{errc::timed_out, 0, node_errors.slow_log};
        if (transfer_begun_) {
            reason_ = why;
            return state_.core->step_aside();
        }
        // If the disk is slow but makes progress, leadership transfers are rate-limited, because
        // all disks may be slow. If the disk makes no progress, the leader transfers at once.
        if (stable_before_ != now.stable && state_.now < slow_disk_.until) return;
        transfer_begun_ = true;
        if (state_.now > slow_disk_.until + slow_disk_.pause) slow_disk_ = {};
        slow_disk_.extend(state_.now, state_.options.election_timeout_max * 10, minutes(10));
        transfer({}, why);
    }

    // Transfers leadership because the log is full, with a long back-off. If all disks are full,
    // nothing is appended and every voter is up to date. Passing leadership around every second
    // would then use up the space that each log reserves for terms and votes.
    void transfer_for_space(const core::status& now) noexcept {
        // Each new leader appends one entry for its term. If more entries than that have been
        // committed since the last transfer, some leader had space, so the back-off is reset.
        const u64 terms = now.term.value - last_transfer_.term.value;
        if (now.commit.value > last_transfer_.index.value + terms) full_disk_ = {};
        if (state_.now < full_disk_.until || now.transfer_target) return;
        const node_id target = least_recent_leader(now);
        if (!target) return;
        full_disk_.extend(state_.now, minutes(10), minutes(24 * 60));
        last_transfer_ = {now.last, now.term};
        transfer(target, {errc::no_space, 0, node_errors.no_space});
    }

    // Returns the voter that was leader longest ago, among the reachable voters that have the whole
    // log. Returns 0 if there is none.
    node_id least_recent_leader(const core::status& now) const noexcept {
        node_id best;
        term_t best_term;
        for (u32 i = 0; i < now.peer_count; ++i) {
            const core::peer_status& peer = now.peers[i];
            const bool eligible = peer.role == member_role::voter && peer.reachable &&
                                  peer.active && peer.match == now.last;
            term_t led;
            for (const auto& [id, term] : past_leaders_) led = id == peer.id ? term : led;
            if (!eligible || (best && led >= best_term)) continue;
            best = peer.id;
            best_term = led;
        }
        return best;
    }

    void transfer(node_id target, error why) noexcept {
        RAFTKIT_ASSERT(bool(why));
        if (state_.core->hand_over(target)) reason_ = why;
    }

    Admission& admission_;
    error reason_;  // The reason for the current or last leadership transfer.
    instant unhealthy_until_{};
    bool lacked_space_ = false;

    // `awaited_commit_` is the commit index at the time `awaited_since_`, or 0 if the local log was
    // already durable up to it. `stable_before_` is the durable index at that time.
    index_t awaited_commit_, stable_before_;
    instant awaited_since_{};
    bool transfer_begun_ = false;  // A transfer was requested because of the slow disk.
    backoff slow_disk_, full_disk_;

    // Each known leader with the last term in which it led, oldest first.
    lean_vector<std::pair<node_id, term_t>> past_leaders_;
    log_id last_transfer_;  // The last index and the term at the last transfer for lack of space.
};

}  // namespace detail
RAFTKIT_NAMESPACE_END
