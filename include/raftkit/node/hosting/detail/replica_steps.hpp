#pragma once
// Decides when a host opens and deletes a replica. hosting::replica_set and the simulator both
// carry out these steps. The router decides which leaders may request a replica.
//
// Invariant: a replica is deleted only if it still reports its removal after it has closed, because
// a leader can add it again until then.

#include <raftkit/base/ordinal.hpp>

RAFTKIT_NAMESPACE_BEGIN
namespace detail {

enum class replica_step : u8 { none, open, close, erase };

struct replica_situation {
    bool is_open = false;
    bool reports_removal = false;  ///< node_status::removed, in the replica's last status.
    bool is_wanted = false;        ///< A leader requests it, or it was closed only to be deleted.
};

constexpr replica_step next_replica_step(replica_situation replica) noexcept {
    using enum replica_step;
    if (replica.reports_removal) return replica.is_open ? close : erase;
    return replica.is_wanted && !replica.is_open ? open : none;
}

}  // namespace detail
RAFTKIT_NAMESPACE_END
