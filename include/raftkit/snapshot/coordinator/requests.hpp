#pragma once
// Who asked for a snapshot, and how each request ends: with the snapshot that a save made, with the
// one that says as much already, or with an error. Included by coordinator.hpp alone.

#include <raftkit/snapshot/coordinator.hpp>

RAFTKIT_NAMESPACE_BEGIN

inline void coordinator::request(snapshot_ticket& waiter, instant now, snapshot_actions& out) {
    const auto refuse = [&](errc why, const char* where) {
        out.add(order::finish_ticket{&waiter, error{why, 0, where}});
    };
    waiter.id = {};
    waiter.nothing_new = false;
    if (closing_) return refuse(errc::stopped, "snapshot_now: the node closes");
    if (!serving_) return refuse(errc::not_started, "snapshot_now: the node does not serve yet");
    // Past its point of no return an install replaces the very state that a save would capture.
    if (install_->past_return()) return refuse(errc::busy, "snapshot_now: installing");
    if (phase_ != save_phase::idle && options_.snapshot_on_busy == on_busy::refuse) {
        return refuse(errc::busy, "snapshot_now: saving");
    }
    waiting_.push_back(&waiter);
    pump(now, out);
}

// Nothing was applied since the newest snapshot: the old id is the answer. The log may still have
// been kept longer than now needed, so compaction is asked as after a save.
inline void coordinator::answer_nothing_new(tickets& list, snapshot_actions& out) {
    const u64 trailing = trailing_of(list);
    for (snapshot_ticket* each : list) {
        each->nothing_new = true;
        if (const auto* last = kept_.newest()) each->id = last->manifest.meta.id;
    }
    finish_all(list, {}, out);
    out.next.compact_again.ask(trailing);
}

// What requests say of the log. One that leaves it to the policy wants no less than the others.
inline u64 coordinator::trailing_of(const tickets& list) noexcept {
    if (list.empty()) return snapshot_ticket::by_policy;
    u64 most = 0;
    for (const snapshot_ticket* each : list) most = std::max(most, each->trailing);
    return most;
}

inline void coordinator::finish_all(tickets& list, error status, snapshot_actions& out) {
    for (snapshot_ticket* each : list) out.add(order::finish_ticket{each, status});
    list.clear();
}

inline void coordinator::cancel(snapshot_ticket& waiter, snapshot_actions& out) {
    const auto same = [&](const snapshot_ticket* each) { return each == &waiter; };
    const std::size_t known = waiting_.erase_if(same) + sharing_.erase_if(same);
    if (known == 0) return;
    out.add(order::finish_ticket{&waiter, error{errc::cancelled, 0, "snapshot_now"}});
}

inline void coordinator::sweep(tickets& list, instant now, snapshot_actions& out) {
    list.erase_if([&](snapshot_ticket* each) {
        const bool cancelled = each->cancel_asked.load(std::memory_order_relaxed);
        if (!cancelled && each->deadline > now) return false;
        const errc why = cancelled ? errc::cancelled : errc::timed_out;
        out.add(order::finish_ticket{each, error{why, 0, "snapshot_now"}});
        return true;
    });
}

// ---- time ----

inline void coordinator::close(instant deadline, snapshot_actions& out) {
    closing_ = true;
    close_at_ = deadline;
    peers_wait_ = false;
    // Who waits for the capture that is under way still gets it.
    if (phase_ == save_phase::capturing) return;
    finish_all(waiting_, {errc::stopped, 0, "snapshot_now: the node closes"}, out);
}

inline void coordinator::advance(instant now, snapshot_actions& out) {
    sweep(waiting_, now, out);
    sweep(sharing_, now, out);
    if (backing_off_ && now >= retry_at_) {
        backing_off_ = false;
        out.next.trigger = true;
    }
    if (closing_ && now >= close_at_) {
        const error stopped{errc::stopped, 0, "snapshot_now: the node closes"};
        finish_all(waiting_, stopped, out);
        if (phase_ != save_phase::publishing) finish_all(sharing_, stopped, out);
        cancel_save(out);
    }
}

inline instant coordinator::deadline() const noexcept {
    instant first = backing_off_ ? retry_at_ : never;
    if (closing_ && !quiet() && !cancelled_ && phase_ != save_phase::publishing) {
        first = earliest(first, close_at_);
    }
    for (const snapshot_ticket* each : waiting_) first = earliest(first, each->deadline);
    for (const snapshot_ticket* each : sharing_) first = earliest(first, each->deadline);
    return first;
}

RAFTKIT_NAMESPACE_END
