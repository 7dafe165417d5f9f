#pragma once
// A mark is a log position that takes the place of a snapshot when the log is compacted at the
// state machine's durable_index(). When the trigger policy asks for a snapshot, the node only sets
// a mark at the applied index. The trigger and compaction policies see marks as snapshots of size
// 0, so they work unchanged. Marks decide when the log is compacted; only synced() decides which
// entries are safe to discard.
//
//              previous mark     synced   mark    applied
//   log  . . . . . .|==============|=======|========|====]
//                   ^ compaction::standard keeps the log from here

#include <algorithm>
#include <utility>

#include <raftkit/concepts/policies.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace detail {

class durable_marks {
public:
    /// Sets a mark at `applied`, which the policies treat as a snapshot. Returns false, and sets no
    /// mark, if nothing has been applied since the previous mark.
    bool mark(log_id applied, instant now) noexcept {
        if (applied.index <= mark_.index) return false;
        previous_mark_ = std::exchange(mark_, applied).index;
        marked_at_ = now;
        return true;
    }
    /// Records that the state machine is durable up to `upto`. Returns true if compaction should be
    /// retried, because the durable index was behind the latest mark and has now advanced.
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
        log.previous_snapshot = std::max(log.previous_snapshot, previous_mark_);
        log.oldest_kept = std::max(log.oldest_kept, previous_mark_);
    }

private:
    log_id mark_;
    index_t previous_mark_, synced_;
    instant marked_at_{};
};

}  // namespace detail

RAFTKIT_NAMESPACE_END
