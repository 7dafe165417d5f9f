#pragma once
// Records when the capture of a snapshot blocks the event loop of this node or of a peer, so that
// the silence is not mistaken for a failure. A peer announces the start and the end of each capture
// (about::capturing). All groups of a host share one record, because they share the event loop.
//
// Invariant: a peer's consecutive pauses count for at most limit() together. A node is therefore
// replaced if it hangs in a capture, or captures one group after another. Event loop only.

#include <algorithm>

#include <raftkit/base/detail/few.hpp>
#include <raftkit/base/detail/lean_vector.hpp>
#include <raftkit/core/options.hpp>
#include <raftkit/core/types.hpp>

RAFTKIT_NAMESPACE_BEGIN
namespace detail {

class capture_pauses {
public:
    static duration limit(const core::options& options) noexcept {
        return options.election_timeout_min * 10;
    }

    /// Records that `node` has begun a capture for `group`. A repeated call changes nothing.
    void begin(node_id node, u64 group, instant now, const core::options& options) {
        if (find_running(node, group) != nullptr) return;
        pause next{node, group, now + options.heartbeat_interval, now + limit(options)};
        next.series_limit = next.until;
        for (const pause& each : pauses_) {
            if (each.node == node && now < each.until + options.election_timeout_min)
                next.series_limit = earliest(next.series_limit, each.series_limit);
        }
        pauses_.push_back(next);
    }
    /// Records that `node` has finished its capture for `group`, if one was running.
    void end(node_id node, u64 group, instant now) noexcept {
        pause* const running = find_running(node, group);
        if (running == nullptr) return;
        running->is_running = false;
        running->until = earliest(running->until, now);
        if (running->until < running->counts_from) pauses_.erase(running);
    }
    /// Records a capture of this node, which began at `began`.
    void add_own(node_id self, instant began, duration took, const core::options& options) {
        if (took < options.heartbeat_interval) return;
        // Several groups of a host may capture before its event loop reads the clock again.
        for (const pause& each : pauses_) {
            if (each.node == self) began = std::max(began, each.until);
        }
        pauses_.push_back({self, 0, began, began + took, false});
    }

    /// Calls `excuse(node, until)` for each recent pause, and forgets those that no timer can still
    /// depend on. An election timer runs for at most twice the longest timeout.
    void for_each_recent(instant now, const core::options& options, auto excuse) noexcept {
        pauses_.erase_if(
            [&](const pause& each) { return each.until + options.election_timeout_max * 2 < now; });
        for (const pause& each : pauses_) {
            if (now >= each.counts_from) excuse(each.node, earliest(each.counts_until(), now));
        }
    }
    bool empty() const noexcept { return pauses_.empty(); }
    bool is_any_peer_paused(instant now) const noexcept {
        return some_of(pauses_, [now](const pause& each) {
            return each.is_running && each.counts_from <= now && now < each.counts_until();
        });
    }

private:
    struct pause {
        node_id node;
        u64 group = 0;
        instant counts_from;  // A capture that ends within a heartbeat interval has no effect.
        instant until;
        bool is_running = true;
        instant series_limit = never;  // limit() after the first of the consecutive pauses began.

        instant counts_until() const noexcept { return earliest(until, series_limit); }
    };

    pause* find_running(node_id node, u64 group) noexcept {
        for (pause& each : pauses_) {
            if (each.is_running && each.node == node && each.group == group) return &each;
        }
        return nullptr;
    }

    lean_vector<pause> pauses_;
};

}  // namespace detail
RAFTKIT_NAMESPACE_END
