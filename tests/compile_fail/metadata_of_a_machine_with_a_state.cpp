// expect: raftkit: metadata_snapshots stores no state, so the StateMachine must be witness_machine;
// expect: see docs/guides/membership.md
#include <raftkit/concepts/archetypes.hpp>
#include <raftkit/concepts/together.hpp>
#include <raftkit/node/witness.hpp>

#ifdef FIXED
using machine = raftkit::witness_machine;
#else
using machine = raftkit::archetype::state_machine;
#endif
using store = raftkit::metadata_snapshots<raftkit::archetype::snapshot_store>;
using rules = raftkit::archetype::policies;
static_assert(raftkit::detail::diagnose_together<machine, store, rules>::checked);
