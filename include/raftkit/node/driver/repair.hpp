#pragma once
// What is done about damage that is found while the node runs. What a start finds is judged by
// startup/repair.hpp. Included by driver.hpp alone.
//
//   no snapshot can be restored, and the log is too short   phase needs_install: a leader has one
//   entries that are not written any more                   the log begins after a new snapshot

#include <raftkit/node/driver.hpp>

RAFTKIT_NAMESPACE_BEGIN

// A snapshot was to be restored, and no other one, nor the log alone, will do.
template <class Parts>
error driver<Parts>::restore_nothing() {
    const damage seen = *snapshots_->open_damage();
    const bool helps = others_vote(parts_.core->members(), parts_.self.self);
    if (!damage_.wants_repair(seen) || !helps || !parts_.core->wait_for_install())
        return damage_.refuse(seen, nullptr);
    snapshots_->wait_for_install();
    damage_.repaired(seen);
    return {};
}

// In segments that are not written any more. The machine's state is sound, and stands for them.
template <class Parts>
void driver<Parts>::log_damaged(const damage& seen) {
    const bool repairs = seen.part == damaged_part::log && damage_.wants_repair(seen);
    parts_.notify(damage_found{seen, repairs ? damage_verdict::repair : damage_verdict::refuse});
    if (repairs) snapshots_->leave_behind(seen.last);
}

RAFTKIT_NAMESPACE_END
