#pragma once
// Parts that are right alone and wrong together: each such pair has a sentence here, which the node
// asks for after those of diagnose.hpp.

#include <raftkit/concepts/policies.hpp>
#include <raftkit/concepts/snapshot_store.hpp>
#include <raftkit/concepts/state_machine.hpp>

RAFTKIT_NAMESPACE_BEGIN

// Others have nothing beside their state into which another one could come.
template <class Machine>
inline constexpr bool holds_two_states = !in_place_machine<Machine> && !durable_machine<Machine>;

namespace detail {

template <class Machine>
struct diagnose_replacement {
    static_assert(holds_two_states<Machine>,
                  "raftkit: replace_state() needs a state machine that can hold a second state in "
                  "addition to its current one; for a state machine that is durable or restores in "
                  "place, create a new cluster with bootstrap_from() instead");
    static constexpr bool checked = true;
};

template <class StateMachine, class SnapshotStore, class Policies>
struct diagnose_together {
    // A state that is missing must never look like an empty one: to a machine, a peer or an
    // archive.
    static_assert(stateless_machine<StateMachine> || !metadata_store<SnapshotStore>,
                  "raftkit: metadata_snapshots stores no state, so the StateMachine must be "
                  "witness_machine; see docs/guides/membership.md");
    static_assert(!stateless_machine<StateMachine> || metadata_store<SnapshotStore>,
                  "raftkit: witness_machine has no state to save, so the SnapshotStore must be "
                  "metadata_snapshots<...>; see docs/guides/membership.md");
    static_assert(
        !stateless_machine<StateMachine> || !requires(Policies& p) { p.archive; },
        "raftkit: a witness has no state to archive; move the `archive` policy to a member that is "
        "not a witness; see docs/guides/membership.md");
    static_assert(!log_cutting_machine<StateMachine> || keeping_store<SnapshotStore>,
                  "raftkit: a StateMachine with `cuts_log_at_durable_index` needs a SnapshotStore "
                  "that keeps snapshots, because a follower may need entries that were compacted; "
                  "see docs/guides/state-machines.md");
    static_assert(
        !discarding_store<SnapshotStore> || requires { requires Policies::discards_snapshots; },
        "raftkit: discard_snapshots is only for tests, because the node could not send or install "
        "a snapshot, or restart from one; to use it in a test, add `static constexpr bool "
        "discards_snapshots = true` to the Policies");
    static constexpr bool checked = true;
};

}  // namespace detail

RAFTKIT_NAMESPACE_END
