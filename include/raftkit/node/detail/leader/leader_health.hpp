#pragma once
// The progress watchdog. It moves leadership away from a leader whose log, state machine or links
// hold up its work, whose log is full, or that is closing. It also reports every node's health.
//
//   a problem ─▶ outlasts the back-off ─▶ a healthier voter exists ─▶ transfer ─▶ (fails) step down
//
// Afterwards the node delays its campaigns for a minute, so it leads again only if no other node
// can. "Unhealthy leaders" in node/README.md has the details.
//
// Invariant: every transfer that this duty starts for a problem has a reason, which the observer
// receives with the role change.

#include <array>

#include <raftkit/base/detail/lean_vector.hpp>
#include <raftkit/core/quorum.hpp>
#include <raftkit/node/detail/leader/leader_duty.hpp>
#include <raftkit/node/detail/leader/progress_monitor.hpp>
#include <raftkit/node/detail/requests/log_admission.hpp>

RAFTKIT_NAMESPACE_BEGIN
namespace detail {

template <class Admission>
class leader_health : public leader_duty {
public:
    explicit leader_health(const auto& context) noexcept
        : leader_duty(context.state),
          admission_(context.admission),
          peers_(context.peers),
          monitor_(context.state) {}

    void advance() noexcept {
        monitor_.update();
        const obstacle stall = state_.space.drops_entries() ? obstacle::no_space : monitor_.stall();
        // The announcement outlasts the stall, so that it has no gaps in a series of slow commands.
        if (stall != obstacle::none) {
            state_.troubles.stall = stall;
            stalled_until_ = state_.now + state_.options.election_timeout_min * 2;
        }
        unhealthy_since_ = health() == problem::ok ? never : earliest(unhealthy_since_, state_.now);
        // A closing leader is watched too, because a stuck apply or disk also holds up its close.
        if (state_.leads()) watch_leader();
    }

    void on_role_change(const role_change& now) noexcept {
        if (now.leader) {
            past_leaders_.erase_if([&](const auto& known) { return known.first == now.leader; });
            if (past_leaders_.size() == peers_max) past_leaders_.erase(past_leaders_.begin());
            past_leaders_.push_back({now.leader, now.term});
        }
        monitor_.on_role_change();
        problem_since_ = never;
        last_target_ = {};
        if (now.role == role_kind::leader) reason_ = {};
        if (reason_) unfit_until_ = state_.now + minutes(1);
        state_.space.on_role_change(reason_.code == errc::no_space);
    }
    /// Returns the problem for which this node gave up leadership, and clears it. Returns no error
    /// if the last role change had another cause.
    error take_step_down_reason() noexcept { return std::exchange(reason_, error{}); }

    void describe(node_status& into) const noexcept {
        if (into.stopped || !state_.core) return;
        // A state machine applies nothing while it waits for a snapshot or restores one.
        const bool restores = into.installing || into.phase != node_phase::serving;
        into.health = restores && health() == problem::slow_apply ? problem::ok : health();
    }
    /// Updates the inputs of the health verdict. The driver calls it once in each poll().
    void update_troubles() noexcept {
        const auto fits = [this](u64 bytes) { return admission_.storage_can_hold(bytes); };
        replica_troubles& troubles = state_.troubles;
        if (state_.now >= stalled_until_) troubles.stall = obstacle::none;
        troubles.stays_unhealthy = unhealthy_since_ < state_.now - node_readiness::lag_max;
        troubles.blocks_on_disk = monitor_.blocks_on_disk();
        troubles.awaits_space = state_.storage_open && !state_.space.may_lead(fits);
        troubles.recently_failed = state_.now < unfit_until_;
    }

private:
    using obstacle = node_health::obstacle;
    using problem = node_health::state;

    problem health() const noexcept {
        return state_.space.lacks_space() ? problem::no_space : monitor_.health();
    }

    void watch_leader() noexcept {
        const core::status& now = state_.core->status();
        if (now.transfer_target) return;
        reason_ = {};  // This node still leads, so any earlier transfer has failed.
        if (state_.closing && transfer_while_closing(now)) return;
        if (monitor_.needs_probe_write(probed_at_)) write_probe();
        const problem found = find_problem();
        if (found == problem::ok) {
            problem_since_ = never;
            if (!state_.closing) last_target_ = {};
            return;
        }
        if (problem_since_ == never) on_new_problem();
        problem_seen_at_ = state_.now;
        const node_id successor = choose_successor(now, found);
        if (!successor) return;
        // Another leader helps against a slow disk or link only if it can commit without this node.
        const bool dispensable = followers_form_quorum(now, found);
        if (!dispensable && (found == problem::slow_log || found == problem::slow_network)) return;

        const bool transfer_failed = last_target_ && dispensable && found != problem::no_space;
        if (!transfer_failed) {
            if (!backoff_allows(now, found, successor)) return;
            extend_backoff(now, found);
        }
        reason_ = reason_for(found);
        last_target_ = successor;
        // A transfer waits for the successor's reply, which a slow link would deliver too late.
        if (transfer_failed || found == problem::slow_network)
            return state_.core->step_aside_for(choose_candidate(now, found, successor));
        (void)state_.core->hand_over(successor);
    }

    // A closing node rejects writes, and its last snapshot can take long. It still leads if the
    // transfer in close() has failed, or if it has been elected since. The pause keeps leadership
    // from circulating among closing nodes that announce nothing. Returns true if a transfer began.
    bool transfer_while_closing(const core::status& now) noexcept {
        if (state_.now < next_closing_transfer_) return false;
        const node_id successor = choose_successor(now, problem::ok);
        if (!successor) return false;
        next_closing_transfer_ = state_.now + state_.options.election_timeout_min * 2;
        last_target_ = successor;
        return bool(state_.core->hand_over(successor));
    }

    void write_probe() noexcept {
        probed_at_ = state_.now;
        const u64 bytes = record_bytes(0);
        if (state_.closing || !admission_.admits(entry_class::precedes_snapshot, bytes)) return;
        state_.core->append_no_op();
        admission_.add_to_batch(bytes);
    }

    problem find_problem() noexcept {
        const bool is_full = state_.space.must_step_down(
            [this](u64 bytes) { return admission_.has_space_for(bytes); });
        const problem measured = monitor_.leader_problem();
        if (measured != problem::ok) return measured;
        if (is_full) return problem::no_space;
        const bool blocks = monitor_.keeps_blocking_on_disk();
        if (!blocks && !monitor_.replays_slowly()) return problem::ok;
        const problem suspected = blocks ? problem::slow_log : problem::slow_apply;
        // A successor that announces nothing may be equally slow. The back-off covers that case.
        const node_id successor = choose_successor(state_.core->status(), suspected);
        if (!successor) return problem::ok;
        return !denies_fitness(successor) || (blocks && has_fit_voter()) ? suspected : problem::ok;
    }
    // A fit voter may lag only because it waits for this disk. Another leader lets it catch up.
    bool has_fit_voter() const noexcept {
        const core::status& now = state_.core->status();
        for (u32 i = 0; i < now.peer_count; ++i) {
            const core::peer_status& peer = now.peers[i];
            if (may_campaign(peer, problem::slow_log) && claims_fitness(peer.id)) return true;
        }
        return false;
    }

    error reason_for(problem found) const noexcept {
        if (found == problem::no_space)
            return {errc::no_space, 0,
                    admission_.shortage_cause(state_.space.missing_bytes(), node_errors.no_space)};
        if (found == problem::slow_log) return {errc::timed_out, 0, node_errors.slow_log};
        if (found == problem::slow_apply && monitor_.replays_slowly())
            return {errc::timed_out, 0, node_errors.slow_replay};
        if (found == problem::slow_apply) return {errc::timed_out, 0, node_errors.slow_apply};
        return {errc::timed_out, 0, node_errors.slow_network};
    }

    // ---- the back-off ----

    // The quiet period that ends the back-off grows with the delay, because leadership takes that
    // much longer to circulate among equally slow members.
    void on_new_problem() noexcept {
        problem_since_ = state_.now;
        if (state_.now > problem_seen_at_ + state_.options.election_timeout_min * 60 + delay_ * 8)
            delay_ = {};
    }

    static u32 bit_of(problem kind) noexcept { return 1U << static_cast<u32>(kind); }

    bool backoff_allows(const core::status& now, problem found, node_id successor) const noexcept {
        if (may_be_full_too(found, successor) && !state_.space.may_risk_transfer()) return false;
        // A node that is elected again with the same stuck command is not merely slow.
        const bool still_stuck = found == problem::slow_apply && now.applied == applied_then_ &&
                                 !last_target_ && claims_fitness(successor);
        const bool is_repeated = (handled_ & bit_of(found)) != 0;
        return still_stuck || !is_repeated || state_.now >= problem_since_ + delay_;
    }

    void extend_backoff(const core::status& now, problem found) noexcept {
        const duration timeout = state_.options.election_timeout_min;
        handled_ = (delay_ != duration{} ? handled_ : 0) | bit_of(found);
        delay_ = std::clamp(delay_ * 8, timeout, timeout * 512);
        problem_since_ = state_.now;
        applied_then_ = now.applied;
        if (found == problem::no_space) state_.space.on_transfer();
    }

    // Transfers between full logs must be rare, because they use up the space that each log
    // reserves for terms and votes. A node that found its log full claims no fitness until the
    // rejected command would fit, but that says nothing about a larger replace_state().
    bool may_be_full_too(problem found, node_id successor) const noexcept {
        return found == problem::no_space &&
               (!claims_fitness(successor) ||
                state_.space.missing_bytes() > state_.options.command_bytes_max);
    }

    // ---- the successor ----

    // Returns true if `peer` has announced the result `true` of its can_lead().
    bool claims_fitness(node_id peer) const noexcept {
        const core::about* announced = peers_.running_at(peer);
        return announced != nullptr && announced->speaks_max > 1 && announced->priority != 0;
    }
    // Returns true if `peer` has announced priority 0, which protocol version 1 cannot express.
    bool denies_fitness(node_id peer) const noexcept {
        const core::about* announced = peers_.running_at(peer);
        return announced != nullptr && announced->speaks_max > 1 && announced->priority == 0;
    }
    bool is_witness(node_id peer) const noexcept {
        const core::about* announced = peers_.running_at(peer);
        return announced != nullptr && announced->traits == witness_traits;
    }

    // If replies are late, a follower has probably stored all that it was sent.
    static index_t estimate_stored(const core::peer_status& peer, problem found) noexcept {
        const bool presumed =
            found == problem::slow_network && peer.mode == core::peer_mode::replicating;
        return presumed ? peer.next.previous() : peer.match;
    }

    // On a slow inbound link, one forwarded request can hold up a follower's replies for seconds.
    static bool seems_alive(const core::peer_status& peer, problem found) noexcept {
        return peer.reachable && (peer.active || found == problem::slow_network);
    }

    bool followers_form_quorum(const core::status& now, problem found) const noexcept {
        if (found != problem::slow_network) return state_.core->followers_keep_up({});
        const auto ballot_of = [&](node_id voter) {
            for (u32 i = 0; i < now.peer_count; ++i) {
                if (now.peers[i].id == voter && seems_alive(now.peers[i], found))
                    return core::ballot::granted;
            }
            return core::ballot::refused;
        };
        return core::tally(state_.core->members(), ballot_of) == core::vote_outcome::won;
    }

    bool may_campaign(const core::peer_status& peer, problem found) const noexcept {
        if (peer.role != member_role::voter || !seems_alive(peer, found)) return false;
        const core::about* announced = peers_.running_at(peer.id);
        return announced == nullptr ||
               (!announced->stalled && core::can_follow(*announced, state_.core->members()));
    }

    // Returns the voter that is most likely to do better than this node, or 0 if there is none.
    node_id choose_successor(const core::status& now, problem found) const noexcept {
        node_id best;
        std::array<u64, 6> best_rank{};
        for (u32 i = 0; i < now.peer_count; ++i) {
            const core::peer_status& peer = now.peers[i];
            const index_t stored = estimate_stored(peer, found);
            const bool current = stored >= now.commit;
            // A leader with a hung disk or a slow link cannot wait for a follower to catch up.
            const bool may_lag = found == problem::slow_log || found == problem::slow_network;
            if (!may_campaign(peer, found) || is_witness(peer.id) || (!current && !may_lag))
                continue;
            if (may_be_full_too(found, peer.id) && peer.match != now.last) continue;
            term_t led;
            for (const auto& [id, term] : past_leaders_) led = id == peer.id ? term : led;
            const std::array<u64, 6> rank{current,
                                          peer.id != last_target_,
                                          claims_fitness(peer.id),
                                          stored.value,
                                          peer.active,
                                          ~led.value};
            if (rank <= best_rank) continue;
            best = peer.id;
            best_rank = rank;
        }
        return best;
    }

    // Returns the node that should campaign when this leader steps down for `successor`. A voter
    // with a longer log would deny the successor its vote, so that voter campaigns instead. If it
    // is a witness, it replicates its entries and then transfers leadership.
    node_id choose_candidate(const core::status& now, problem found,
                             node_id successor) const noexcept {
        node_id best = successor;
        index_t longest;
        for (u32 i = 0; i < now.peer_count; ++i) {
            const core::peer_status& peer = now.peers[i];
            const index_t stored = estimate_stored(peer, found);
            const bool better = peer.id == successor ? stored >= longest : stored > longest;
            if (!better || !may_campaign(peer, found)) continue;
            best = peer.id;
            longest = stored;
        }
        return best;
    }

    Admission& admission_;
    const core::peer_programs& peers_;
    progress_monitor monitor_;
    instant unhealthy_since_ = never, stalled_until_ = core::long_ago, unfit_until_;
    instant probed_at_ = core::long_ago;

    error reason_;         // The reason for the current or last leadership transfer.
    node_id last_target_;  // The target of the last transfer for the current problem.
    instant next_closing_transfer_ = core::long_ago;

    // A kind of problem that is in `handled_` must last for `delay_` before the leader acts again.
    u32 handled_ = 0;
    duration delay_;
    instant problem_since_ = never, problem_seen_at_;
    index_t applied_then_;  // The applied index at the last transfer.

    // Each known leader with the last term in which it led, oldest first.
    lean_vector<std::pair<node_id, term_t>> past_leaders_;
};

}  // namespace detail
RAFTKIT_NAMESPACE_END
