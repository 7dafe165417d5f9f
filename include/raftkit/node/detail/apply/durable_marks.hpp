#pragma once
// What stands in for snapshots when the log is cut at durable_index(). Where the trigger
// would cause a save, the node only sets a mark. The trigger and the compaction policy see marks as
// snapshots of no size, so they work unchanged. Marks decide when the log is cut; only synced()
// decides what is safe to cut.
//
//              previous mark     synced   mark    applied
//   log  . . . . . .|==============|=======|========|====]
//                   ^ what compaction::standard keeps

#include <algorithm>
#include <utility>

#include <raftkit/concepts/policies.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace detail {

class durable_marks {
public:
    // False: nothing was applied since the last one.
    bool mark(log_id applied, instant now) noexcept {
        if (applied.index <= mark_.index) return false;
        previous_ = std::exchange(mark_, applied).index;
        marked_at_ = now;
        return true;
    }
    // True: the last cut had to wait for the machine, and may go further now.
    bool machine_synced(index_t upto) noexcept {
        const index_t before = std::exchange(synced_, upto);
        return before < upto && before < mark_.index;
    }
    index_t synced() const noexcept { return synced_; }

    void describe(growth& since) const noexcept {
        since.snapshot = mark_;
        since.snapshot_at = std::max(since.snapshot_at, marked_at_);
    }
    void describe(log_shape& log) const noexcept {
        if (log.snapshot < mark_.index) {
            log.snapshot = mark_.index;
            log.snapshot_at = marked_at_;
        }
        log.previous_snapshot = std::max(log.previous_snapshot, previous_);
        log.oldest_kept = std::max(log.oldest_kept, previous_);
    }

private:
    log_id mark_;
    index_t previous_, synced_;
    instant marked_at_{};
};

}  // namespace detail

RAFTKIT_NAMESPACE_END
