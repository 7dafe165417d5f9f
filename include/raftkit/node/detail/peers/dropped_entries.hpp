#pragma once
// Makes a leader resend the entries that a hosted follower had no space for, as soon as they would
// fit. The leader's next heartbeat has the same effect, but a group often frees its share of the
// log's budget much sooner, and would otherwise store only one share per heartbeat interval.
//
// Invariant: the core receives only a heartbeat that the leader could have sent behind the dropped
// entries, and at most one for each AppendEntries. Event loop only.

#include <raftkit/core/message.hpp>
#include <raftkit/node/detail/space/log_space.hpp>

RAFTKIT_NAMESPACE_BEGIN
namespace detail {

class dropped_entries {
public:
    /// Records that the core receives `trimmed` instead of `request`.
    void record(const append_request& request, const append_request& trimmed) noexcept {
        if (trimmed.previous != request.previous) return;  // Earlier entries were dropped too.
        term_ = request.term;
        last_ = {request.entries.last(), request.entries.term};
        commit_ = request.commit;
        const index_t first{request.entries.first.value + trimmed.entries.count};
        bytes_ = first <= last_.index ? request.entries.slice(first, first).bytes : 0;
    }

    /// Passes a heartbeat to `core` if the first entry would now fit. The heartbeat fails the
    /// log consistency check, and the core's rejection makes the leader resend the entries.
    void request_if_space_available(auto& core, const log_space& space,
                                    const auto& admission) noexcept {
        if (bytes_ == 0) return;
        if (space.drops_entries() && core.term() == term_ && core.leader() &&
            core.status().last < last_.index) {
            if (!admission.storage_can_hold(bytes_)) return;
            core.receive(envelope{core.leader(), 0,
                                  append_request{term_, last_, commit_, last_.index, 0, {}}});
        }
        bytes_ = 0;
    }

private:
    term_t term_;
    log_id last_;
    index_t commit_;
    u64 bytes_ = 0;  // The size of the first dropped entry, or 0 if no entries are missing.
};

}  // namespace detail
RAFTKIT_NAMESPACE_END
