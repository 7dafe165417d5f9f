#pragma once
// The record of the decisions that snapshot_scheduler still has to make: compacting the log,
// removing old snapshots and consulting the trigger. An event only requests a decision, because the
// coordinator, the sender or the receiver may be in the middle of a state change. A round is one
// call of snapshot_manager::advance(), of which each poll() makes one or more.
//
// Invariants: repeated requests for a decision are merged. Compaction precedes retention, so that
// the log still reaches back to a snapshot whose removal fails. A decision that is deferred to the
// next round is not made in this one, so a retry cannot loop. Event loop only.

#include <algorithm>
#include <utility>

#include <raftkit/snapshot/actions.hpp>

RAFTKIT_NAMESPACE_BEGIN
namespace detail {

class deferred_decisions {
public:
    /// The decisions, in the order in which they are made.
    enum class kind : u8 { none, compaction, retention, trigger };
    struct decision {
        kind what = kind::none;
        snapshot_actions::compaction request{};
    };

    /// Adds the decisions of snapshot_actions::next to this round.
    void add(const snapshot_actions::calls& requested) noexcept {
        merge(requested.compact, compact_);
        merge(requested.compact_again, compact_again_);
        retention_ |= requested.retention;
        trigger_ |= requested.trigger;
    }
    /// Requests the policy's compaction, or a check of the trigger, for the next round.
    void defer(kind what) noexcept {
        RAFTKIT_ASSERT(what == kind::compaction || what == kind::trigger);
        (what == kind::trigger ? next_trigger_ : next_compaction_) = true;
    }
    /// Makes the deferred decisions due.
    void begin_round() noexcept {
        compact_.policy |= std::exchange(next_compaction_, false);
        trigger_ |= std::exchange(next_trigger_, false);
    }

    /// Removes and returns the next decision of this round, which is `none` at its end.
    decision take() noexcept {
        if (compact_.asked()) return {kind::compaction, std::exchange(compact_, {})};
        if (std::exchange(retention_, false)) return {kind::retention};
        if (compact_again_.asked()) return {kind::compaction, std::exchange(compact_again_, {})};
        return {std::exchange(trigger_, false) ? kind::trigger : kind::none};
    }

private:
    static void merge(snapshot_actions::compaction from,
                      snapshot_actions::compaction& into) noexcept {
        into.policy |= from.policy;
        into.trailing = std::min(into.trailing, from.trailing);
    }

    // `compact_again_` serves the snapshot requests that found nothing new to save.
    snapshot_actions::compaction compact_, compact_again_;
    bool retention_ = false, trigger_ = false;
    bool next_compaction_ = false, next_trigger_ = false;
};

}  // namespace detail
RAFTKIT_NAMESPACE_END
