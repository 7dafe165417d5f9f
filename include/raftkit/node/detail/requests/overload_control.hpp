#pragma once
// Predicts how long a command will wait on this node until it has been applied, and applies the
// admission_rule to the result. Rejecting a command that would miss its deadline keeps its outcome
// certain, and leaves the bottleneck to the commands that can still succeed.
//
// The prediction is the slower of two stages. One is this node's state machine, behind all entries
// that it has not applied. The other is replication: the leader measures its uncommitted bytes, and
// a follower the requests that it forwards. Event loop only.

#include <raftkit/base/detail/errors/node.hpp>
#include <raftkit/base/detail/load/queue_meter.hpp>
#include <raftkit/node/detail/driver/node_state.hpp>

RAFTKIT_NAMESPACE_BEGIN
namespace detail {

class overload_control {
public:
    explicit overload_control(node_state& state) noexcept : state_(state) {}

    /// Admits the commands of a range with a few instructions each. It errs towards false, and
    /// admits() then decides.
    class range_budget {
    public:
        bool take(u64 bytes, instant deadline) noexcept {
            // The times are capped, and a range ends when `due_` is an hour away.
            due_.ns += per_entry_.ns + per_byte_.ns * static_cast<i64>(bytes);
            return due_ < deadline && due_ < due_max_;
        }

    private:
        friend overload_control;
        // The times include the margin of a third that admission_rule requires.
        instant due_, due_max_;
        duration per_entry_, per_byte_;
    };

    /// Records entries that the leader has committed, and passed to the applier.
    void on_committed(u64 bytes) noexcept { committed_bytes_ += bytes; }
    void on_request_begun() noexcept { ++open_requests_; }
    void on_request_ended(bool was_decided) noexcept {
        --open_requests_;
        decided_requests_ += u64{was_decided};
    }
    /// Records that the leader has rejected a request for lack of disk space. The rate at which a
    /// full disk accepts requests says nothing about the capacity once it has space.
    void on_leader_full() noexcept {
        if (!leads_) restart_meter();
    }
    /// Takes the measurements. Call it in every round of the event loop, once the core has started.
    void update() noexcept {
        if (term_ != state_.core->term() || leads_ != state_.leads()) restart_meter();
        if (const u64 by_clients = state_.inbox.take_rejections()) count_rejections(by_clients, 0);
        const u64 completed = leads_ ? committed_bytes_ : decided_requests_;
        committed_bytes_ = decided_requests_ = 0;
        if (!meter_.has_news(completed, backlog())) return;
        if (!leads_) meter_.adopt_latency(leaders_latency());
        meter_.update(completed, backlog(), state_.read_clock());
        state_.inbox.set_commit_latency(meter_.latency());
    }

    /// Returns whether a new command of `bytes` may begin. Call reject() if it is then rejected.
    bool admits(u64 bytes, instant deadline) noexcept {
        return rule_.admits(predict(bytes), state_.now, deadline);
    }
    /// Returns whether admits() would fail on a prediction that is about to become more accurate.
    bool should_hold(u64 bytes, instant deadline) const noexcept {
        const delay_prediction delay = predict(bytes);
        if (admission_rule::fits_timeout(delay, state_.now, deadline)) return false;
        return rule_.is_premature(delay, state_.now, deadline) || may_only_have_stalled(deadline);
    }
    /// Returns whether a request that was admitted earlier or elsewhere can still succeed on this
    /// leader.
    bool admits_again(u64 bytes, instant deadline) const noexcept {
        return admission_rule::fits_timeout(predict(bytes), state_.now, deadline);
    }
    /// Returns whether a follower should still forward a request, behind `sent` others. If it
    /// `has_waited`, it also needs time for the queue of an overloaded leader. Otherwise the
    /// session would keep sending only its oldest requests, which the leader rejects.
    bool may_forward(u64 sent, bool has_waited, instant deadline) const noexcept {
        delay_prediction delay = meter_.predict(sent, 1, state_.now);
        if (has_waited && meter_.capacity(state_.now).units != 0)
            delay.total = std::max(delay.total, admission_rule::short_delay * 3 / 2);
        return admission_rule::fits_timeout(delay, state_.now, deadline);
    }
    /// Records a rejection, and returns its error.
    error reject(u64 bytes) noexcept {
        count_rejections(1, bytes);
        return overload_error;
    }

    range_budget begin_range() const noexcept {
        const auto with_margin = [](duration time) { return time + time / 3; };
        const auto unit_time = [&](work_sample rate) {
            return with_margin(std::min(rate.time_for(1), seconds(10)));
        };
        const delay_prediction delay = predict(0);
        const work_sample replication = meter_.capacity(state_.now);
        range_budget budget;
        budget.due_ = state_.now + with_margin(delay.total);
        budget.due_max_ = rule_.is_overloaded(state_.now)
                              ? state_.now + with_margin(admission_rule::short_delay / 2)
                              : state_.now + minutes(60);
        budget.per_entry_ = unit_time(state_.apply_cost);
        if (!leads_) {
            budget.per_entry_ = std::max(budget.per_entry_, unit_time(replication));
        } else if (replication.units != 0) {
            budget.per_byte_ = unit_time(replication) + nanoseconds(1);
            budget.per_entry_ = budget.per_entry_ + budget.per_byte_ * entry_overhead;
        }
        return budget;
    }

    void describe(node_status& into) const noexcept {
        into.load = state_.load;
        into.load.expired_commands += state_.expired_writes;
        if (!state_.core || into.stopped) return;
        into.load.overloaded = rule_.is_overloaded(state_.now);
        into.load.predicted_delay = predict(0).total;
        if (into.load.overloaded || into.load.predicted_delay > admission_rule::short_delay * 2 / 5)
            into.load.limited_by = find_bottleneck(into);
    }

private:
    static constexpr i64 entry_overhead = record_header_bytes + record_stamp_bytes;

    u64 backlog() const noexcept {
        return leads_ ? state_.core->uncommitted_bytes() : open_requests_;
    }
    duration leaders_latency() const noexcept {
        const core::about* const leader = state_.core->announcement_of(state_.core->leader());
        return milliseconds(leader != nullptr ? leader->commit_latency_ms : 0);
    }
    [[gnu::noinline]] void count_rejections(u64 count, u64 bytes) noexcept {
        rule_.on_rejected(predict(bytes), state_.now);
        meter_.on_rejected(state_.now);
        state_.load.rejected_commands += count;
    }
    [[gnu::cold]] void restart_meter() noexcept {
        term_ = state_.core->term();
        leads_ = state_.leads();
        meter_ = queue_meter(leads_ ? 16U << 10 : 1);
    }

    delay_prediction predict_apply() const noexcept {
        const u64 entries = state_.core->unapplied_entries();
        if (entries == 0) return {};
        const duration own = state_.apply_cost.time_for(1);
        return {state_.apply_cost.time_for(entries + 1), own,
                (meter_.latency() + std::max(own, state_.batch_cost)) * 2};
    }
    delay_prediction predict_replication(u64 bytes) const noexcept {
        return meter_.predict(backlog(), leads_ ? bytes + entry_overhead : 1, state_.now);
    }
    delay_prediction predict(u64 bytes) const noexcept {
        const delay_prediction apply = predict_apply(), replication = predict_replication(bytes);
        if (leads_) return apply.total >= replication.total ? apply : replication;
        // A follower's requests also wait for `apply`, whose own prediction is more accurate.
        return for_session(apply.total * 2 >= replication.total ? apply : replication);
    }

    // Until a large round has ended, a stall looks the same as a slow disk or link.
    bool may_only_have_stalled(instant deadline) const noexcept {
        return meter_.is_provisional(state_.now) &&
               admission_rule::fits_timeout(predict_apply(), state_.now, deadline);
    }

    // Both predictions rise if the state machine is slow, so the queues decide.
    node_load::bottleneck find_bottleneck(const node_status& now) const noexcept {
        using enum node_load::bottleneck;
        const index_t stored = std::min(now.commit, now.stable);
        const u64 unapplied = stored.value - std::min(stored, now.applied).value;
        const duration apply_delay = state_.apply_cost.time_for(unapplied + 1);
        if (apply_delay * 2 >= predict_replication(0).total) return apply;
        const u64 unstored = now.last.value - std::min(now.last, now.stable).value;
        const u64 waiting = leads_ ? now.last.value - stored.value : open_requests_;
        return unstored * 2 > waiting ? disk : network;
    }

    node_state& state_;
    admission_rule rule_;
    queue_meter meter_{0};
    u64 committed_bytes_ = 0, open_requests_ = 0, decided_requests_ = 0;
    term_t term_;
    bool leads_ = false;
};

}  // namespace detail
RAFTKIT_NAMESPACE_END
