#pragma once
// The progress watchdog. It moves leadership away from a leader whose log, state machine or links
// hold up its work, whose log is full, or that is closing. It also reports every node's health.
//
//   a problem ─▶ succession has a healthier voter ─▶ transfer ─▶ (fails) step down
//
// Afterwards the node counts as unfit for a minute, and for twice as long after each relapse.
// "Unhealthy leaders" in node/README.md has the details.
//
// Invariant: every transfer that this duty starts for a problem has a reason, which the observer
// receives with the role change.

#include <raftkit/base/detail/fault_class.hpp>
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
        : leader_duty(context.state), admission_(context.admission), monitor_(context.state) {}

    void advance() noexcept {
        monitor_.update();
        state_.core->delay_campaign(monitor_.has_backlog() || state_.troubles.has_diverged);
        const obstacle stall = state_.space.drops_entries() ? obstacle::no_space : monitor_.stall();
        // The announcement outlasts the stall, so that it has no gaps in a series of slow commands.
        if (stall != obstacle::none) {
            state_.troubles.stall = stall;
            stalled_until_ = state_.now + state_.options.election_timeout_min * 2;
        }
        if (monitor_.has_backlog()) extend_backlog();
        // A full disk does not prevent reads. A member that lacks committed entries is lagging.
        const bool serves = !state_.troubles.has_corrupt_state && monitor_.health() == problem::ok;
        unhealthy_since_ = serves ? never : earliest(unhealthy_since_, state_.now);
        // A closing leader is watched too, because a stuck apply or disk also holds up its close.
        if (state_.leads()) watch_leader();
    }

    void on_role_change(const role_change& now) noexcept {
        monitor_.on_role_change();
        problem_since_ = never;
        has_attempted_ = false;
        if (now.role == role_kind::leader) reason_ = {};
        if (reason_) begin_probation();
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
        // A new enumerator would break applications' switches, so a field holds the cause.
        into.install_failure = state_.troubles.install_failure;
        if (into.install_failure && into.health == problem::ok)
            into.health =
                is_shortage(into.install_failure) ? problem::no_space : problem::slow_apply;
    }
    /// Updates the inputs of the health verdict. The driver calls it after each housekeeping.
    void update_troubles() noexcept {
        const auto fits = [this](u64 bytes) { return admission_.storage_can_hold(bytes); };
        replica_troubles& troubles = state_.troubles;
        if (state_.now >= stalled_until_) troubles.stall = obstacle::none;
        troubles.stays_unhealthy = unhealthy_since_ < state_.now - node_readiness::lag_max;
        troubles.has_backlog = monitor_.has_backlog() || state_.now < backlog_until_;
        troubles.blocks_on_disk = monitor_.blocks_on_disk();
        troubles.awaits_space = state_.storage_open && !state_.space.may_lead(fits);
        troubles.recently_failed = state_.now < unfit_until_;
    }

private:
    using obstacle = node_health::obstacle;
    using reason = core::transfer_reason;
    using problem = node_health::state;

    problem health() const noexcept {
        if (state_.troubles.has_corrupt_state) return problem::corrupt_state;
        return state_.space.lacks_space() ? problem::no_space : monitor_.health();
    }

    // The announcement outlasts a backlog by two timeouts if the backlog has been seen, or `apply`
    // has been busy, for an eighth of a timeout. A node that has only waited for entries or a
    // snapshot, and has applied them quickly, is fit again sooner.
    void extend_backlog() noexcept {
        const duration gap_max = state_.options.election_timeout_min * 2;
        if (backlog_seen_at_ < state_.now - gap_max) backlog_since_ = state_.now;
        backlog_seen_at_ = state_.now;
        const duration age = std::max(state_.now - backlog_since_, monitor_.apply_busy_for());
        backlog_until_ = state_.now + std::min(age * 16, gap_max);
    }

    void watch_leader() noexcept {
        const core::status& now = state_.core->status();
        if (now.transfer_target) return;
        reason_ = {};  // This node still leads, so any earlier transfer has failed.
        if (state_.closing && transfer_while_closing()) return;
        if (monitor_.needs_probe_write(probed_at_)) write_probe();
        const problem found = find_problem();
        if (found == problem::ok) {
            problem_since_ = never;
            if (!state_.closing) has_attempted_ = false;
            return;
        }
        if (problem_since_ == never) on_new_problem();
        problem_seen_at_ = state_.now;
        const successor next = choose_successor(found);
        if (!next.id) return;
        // Another leader helps against a slow disk or link only if it can commit without this node.
        const bool dispensable = followers_form_quorum(now, found) && !must_supply_snapshot(now);
        if (!dispensable && (found == problem::slow_log || found == problem::slow_network)) return;

        const bool transfer_failed = has_attempted_ && dispensable && found != problem::no_space;
        if (!transfer_failed) {
            if (!backoff_allows(found, next)) return;
            extend_backoff(found);
        }
        reason_ = error_for(found);
        has_attempted_ = true;
        // A transfer waits for the successor's reply, which a slow link would deliver too late.
        if (transfer_failed || found == problem::slow_network)
            return state_.succession.step_down_for(reason_for(found), next);
        (void)state_.succession.transfer(reason_for(found), next.id);
    }

    // A closing node rejects writes, and its last snapshot can take long. It still leads if the
    // transfer in close() has failed, or if it has been elected since. The pause keeps leadership
    // from circulating among closing nodes that announce nothing. Returns true if a transfer began.
    bool transfer_while_closing() noexcept {
        if (state_.now < next_closing_transfer_) return false;
        const successor next = choose_successor(problem::ok);
        if (!next.id || next.health <= fitness::stalled) return false;
        next_closing_transfer_ = state_.now + state_.options.election_timeout_min * 2;
        has_attempted_ = true;
        return bool(state_.succession.transfer(reason::closing, next.id));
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
        if (is_full && !state_.space.is_quorum_full()) return problem::no_space;
        const bool blocks = monitor_.keeps_blocking_on_disk();
        if (!blocks && !monitor_.has_long_backlog()) return problem::ok;
        const problem suspected = blocks ? problem::slow_log : problem::slow_apply;
        // A successor that announces nothing may be equally slow. The back-off covers that case.
        const successor next = choose_successor(suspected);
        if (!next.id) return problem::ok;
        // Any voter that keeps up is better than a leader with a backlog, even during probation.
        if (next.health > (blocks ? fitness::reluctant : fitness::backlogged)) return suspected;
        // A fit voter may lag only because it waits for this disk. Another leader lets it catch up.
        // A voter on probation counts too, because its problem has ended and this one has not.
        const auto is_fit = [](const successor& voter) {
            return voter.is_dependable || voter.is_on_probation;
        };
        return blocks && state_.succession.choose(reason::slow_log, is_fit).id ? suspected
                                                                               : problem::ok;
    }

    static reason reason_for(problem found) noexcept {
        if (found == problem::ok) return reason::closing;
        if (found == problem::slow_log) return reason::slow_log;
        if (found == problem::slow_apply) return reason::slow_apply;
        return found == problem::no_space ? reason::no_space : reason::slow_network;
    }
    error error_for(problem found) const noexcept {
        if (found == problem::no_space)
            return {errc::no_space, 0,
                    admission_.shortage_cause(state_.space.missing_bytes(), node_errors.no_space)};
        if (found == problem::slow_log) return {errc::timed_out, 0, node_errors.slow_log};
        if (found == problem::slow_network) return {errc::timed_out, 0, node_errors.slow_network};
        if (state_.awaits_replay) return {errc::timed_out, 0, node_errors.slow_replay};
        if (monitor_.leader_problem() == found) return {errc::timed_out, 0, node_errors.slow_apply};
        return {errc::timed_out, 0, node_errors.apply_backlog};
    }

    // ---- the back-off ----

    // A full log has its own test of recovery, which is log_space::may_lead().
    void begin_probation() noexcept {
        if (reason_.code == errc::no_space || state_.now > unfit_until_ + minutes(60))
            probation_ = {};
        probation_ = std::clamp(probation_ * 2, minutes(1), minutes(64));
        unfit_until_ = state_.now + probation_;
    }

    // The quiet period that ends the back-off grows with the delay, because leadership takes that
    // much longer to circulate among equally slow members.
    void on_new_problem() noexcept {
        problem_since_ = state_.now;
        if (!has_attempted_) state_.succession.forget_attempts();
        if (state_.now > problem_seen_at_ + state_.options.election_timeout_min * 60 + delay_ * 8)
            delay_ = {};
    }

    // A backlog is a kind of its own, so that earlier load does not delay the reaction to a hang.
    u32 bit_of(problem kind) const noexcept {
        constexpr u32 backlog_bit = 1U << 31;
        if (kind == problem::slow_apply && monitor_.leader_problem() != kind) return backlog_bit;
        return 1U << static_cast<u32>(kind);
    }

    // The back-off only keeps leadership from circulating among members that may be equally slow.
    // It does not apply to the first transfer to a voter that is known to do better.
    bool backoff_allows(problem found, const successor& next) const noexcept {
        if (may_be_full_too(found, next) && !state_.space.may_risk_transfer()) return false;
        if (!has_attempted_ && (next.is_dependable || monitor_.log_hangs())) return true;
        const bool is_repeated = (handled_ & bit_of(found)) != 0;
        return !is_repeated || state_.now >= problem_since_ + delay_;
    }

    void extend_backoff(problem found) noexcept {
        const duration timeout = state_.options.election_timeout_min;
        handled_ = (delay_ != duration{} ? handled_ : 0) | bit_of(found);
        delay_ = std::clamp(delay_ * 8, timeout, timeout * 512);
        problem_since_ = state_.now;
        if (found == problem::no_space) state_.space.on_transfer();
    }

    // Transfers between full logs must be rare, because they use up the space that each log
    // reserves for terms and votes. A node that found its log full announces neither fitness
    // nor probation until its rejected command would fit. That says nothing about a larger
    // replace_state().
    bool may_be_full_too(problem found, const successor& next) const noexcept {
        const bool has_space = next.is_dependable || next.is_on_probation;
        return found == problem::no_space &&
               (!has_space || state_.space.missing_bytes() > state_.options.command_bytes_max);
    }

    // ---- the successor ----

    bool followers_form_quorum(const core::status& now, problem found) const noexcept {
        if (found != problem::slow_network) return state_.core->followers_keep_up({});
        const auto ballot_of = [&](node_id voter) {
            for (u32 i = 0; i < now.peer_count; ++i) {
                if (now.peers[i].id == voter &&
                    succession::seems_alive(now.peers[i], reason::slow_network))
                    return core::ballot::granted;
            }
            return core::ballot::refused;
        };
        return core::tally(state_.core->members(), ballot_of) == core::vote_outcome::won;
    }

    // Returns true if a witness has handed leadership back, and the other voters need this node's
    // snapshot. Each further election would interrupt that transfer. A hung disk cannot supply it.
    bool must_supply_snapshot(const core::status& now) const noexcept {
        if (state_.now >= unfit_until_ || monitor_.health() == problem::slow_log) return false;
        const auto has_handed_back = [](const successor& voter) {
            return voter.health == fitness::witness && voter.led_last;
        };
        const auto needs_no_snapshot = [&](const successor& voter) {
            return voter.stored.next() >= now.first;
        };
        // Only the first of these reasons lets choose() return a witness.
        return state_.succession.choose(reason::requested, has_handed_back).id &&
               !state_.succession.choose(reason::slow_network, needs_no_snapshot).id;
    }

    successor choose_successor(problem found) const noexcept {
        // A leader with a hung disk or a slow link cannot wait for a follower to catch up.
        const bool may_lag = found == problem::slow_log || found == problem::slow_network;
        const core::status& now = state_.core->status();
        return state_.succession.choose(reason_for(found), [&](const successor& voter) -> u64 {
            if (may_be_full_too(found, voter) && voter.stored != now.last) return 0;
            return voter.stored >= now.commit ? 2 : u64{may_lag};
        });
    }

    Admission& admission_;
    progress_monitor monitor_;
    instant unhealthy_since_ = never, stalled_until_ = core::long_ago, unfit_until_;
    duration probation_;
    instant backlog_since_, backlog_seen_at_ = core::long_ago, backlog_until_ = core::long_ago;
    instant probed_at_ = core::long_ago;

    error reason_;                // The reason for the current or last leadership transfer.
    bool has_attempted_ = false;  // A transfer has begun for the current problem.
    instant next_closing_transfer_ = core::long_ago;

    // A kind of problem that is in `handled_` must last for `delay_` before the leader acts again.
    u32 handled_ = 0;
    duration delay_;
    instant problem_since_ = never, problem_seen_at_;
};

}  // namespace detail
RAFTKIT_NAMESPACE_END
