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
                  "raftkit: replace_state() needs a StateMachine that can hold a second state "
                  "beside its own; one that is durable or restored in place gets it in a new "
                  "cluster, by bootstrap_from()");
    static constexpr bool said = true;
};

template <class StateMachine, class SnapshotStore, class Policies>
struct diagnose_together {
    // A state that is missing must never look like an empty one: to a machine, a peer or an
    // archive.
    static_assert(
        stateless_machine<StateMachine> || !metadata_store<SnapshotStore>,
        "raftkit: metadata_snapshots keeps no state: its StateMachine is witness_machine; "
        "see node/witness.hpp");
    static_assert(!stateless_machine<StateMachine> || metadata_store<SnapshotStore>,
                  "raftkit: witness_machine has no state to save: its SnapshotStore is "
                  "metadata_snapshots<...>; see node/witness.hpp");
    static_assert(
        !stateless_machine<StateMachine> || !requires(Policies& p) { p.archive; },
        "raftkit: a witness has no state for an archive: another member's Policies have the "
        "member `archive`; see node/witness.hpp");
    static_assert(!log_cutting_machine<StateMachine> || keeping_store<SnapshotStore>,
                  "raftkit: a StateMachine with `cuts_log_at_durable_index` needs a SnapshotStore "
                  "that keeps snapshots, for peers that fall behind the log; see "
                  "concepts/state_machine.md");
    static_assert(
        !discarding_store<SnapshotStore> || requires { requires Policies::discards_snapshots; },
        "raftkit: discard_snapshots is for tests: this node could neither send nor "
        "install a snapshot, nor start again behind one; a test that wants that says "
        "`static constexpr bool discards_snapshots = true` in its Policies");
    static constexpr bool said = true;
};

}  // namespace detail

RAFTKIT_NAMESPACE_END
