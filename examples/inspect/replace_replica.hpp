#pragma once
// Replaces one replica in the directory of a stopped host, and leaves the other groups untouched.
//
//   copy the old replica to replaced/ ─▶ write the new snapshots ─▶ shared_log::replace()
//
// Invariant: the host opens the old replica until the last step is durable. The new replica has
// another incarnation, and the host deletes the snapshot directory that its log does not name.

#include "survivor.hpp"

namespace inspect {

struct replacement {
    identity self;
    /// The state of a replica that becomes the only voter. Without it, the replica starts empty.
    std::optional<group_data> data{};
    /// If set, this snapshot is used instead of the snapshots of `data`.
    std::optional<snapshot_reader_t> backup{};
};

/// Returns the directory that keeps the old replica, or "" if the host stored none.
result<std::string> replace_replica(survivor& host, replacement& next);

}  // namespace inspect
