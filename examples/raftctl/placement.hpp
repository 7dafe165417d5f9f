#pragma once
// Decides which replicas move when a host is added or drained, and what each move does next.
// The decisions depend only on the groups' current memberships, so a command that is run again
// continues where it was interrupted. Nothing here does I/O.
//
//   add a learner ─▶ it catches up ─▶ the old replica gives up leadership ─▶ swap both

#include <map>
#include <set>
#include <string>
#include <vector>

#include "cluster.hpp"

namespace raftctl {

/// The state of all hosts, as the endpoints report it.
struct deployment {
    std::map<u64, group_view> groups;  ///< The leader's view of each group, or else the newest.
    std::set<u64> reached;             ///< The hosts that answer at an endpoint.
    bool stores_every_group = false;   ///< Every host must be a member of every group.
    /// The peer addresses that the reached hosts report, except for wildcard addresses.
    std::map<u64, std::string> own_addresses{};
};

/// Replaces the member `from` of a group by the host `to`. A move without `from` only adds a voter,
/// and a move without `to` only removes a member. A move without either waits for a stable group.
struct replica_move {
    u64 group = 0, from = 0, to = 0;
    std::string address{};  ///< The address of `to`.
};

/// The goal is reached when a plan is empty.
struct placement_plan {
    std::vector<replica_move> moves;       ///< At most one for each group.
    std::map<u64, std::string> obstacles;  ///< The groups that cannot move, with the reasons.
};

/// Plans to take replicas from the fullest hosts until none has two more than `host`.
placement_plan plan_addition(const deployment& now, u64 host, const std::string& address);
/// Plans to move every replica of `host` to the emptiest other hosts. With `may_shrink`, a group
/// that already has all of them loses a voter instead. A host without replicas is a target only
/// without `may_shrink`, and only if plan_addition() would give it nothing.
placement_plan plan_drain(const deployment& now, u64 host, bool may_shrink);

struct move_step {
    enum class kind { done, wait, add, promote, transfer, replace, remove };
    kind what = kind::done;
    u64 id = 0;            ///< The member that the request names.
    std::string reason{};  ///< Why the move waits.
};

/// Returns the next step of `move`. A leader that is removed without a transfer causes an election.
move_step next_step(const replica_move& move, const group_view& group, bool may_transfer);

/// Returns the voters that `group` has after `move`, from the preferred leader downwards.
std::vector<u64> voters_after(const replica_move& move, const group_view& group);

}  // namespace raftctl
