// expect: raftkit: witness_machine has no state to save, so the SnapshotStore must be
// expect: metadata_snapshots<...>; see docs/guides/membership.md
#include <raftkit/concepts/archetypes.hpp>
#include <raftkit/concepts/together.hpp>
#include <raftkit/node/witness.hpp>

#ifdef FIXED
using store = raftkit::metadata_snapshots<raftkit::archetype::snapshot_store>;
#else
using store = raftkit::archetype::snapshot_store;
#endif
using machine = raftkit::witness_machine;
using rules = raftkit::archetype::policies;
static_assert(raftkit::detail::diagnose_together<machine, store, rules>::checked);
