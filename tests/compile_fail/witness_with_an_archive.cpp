// expect: raftkit: a witness has no state to archive; move the `archive` policy to a member that is
// expect: not a witness; see docs/guides/membership.md
#include <raftkit/concepts/archetypes.hpp>
#include <raftkit/concepts/together.hpp>
#include <raftkit/node/witness.hpp>

struct rules : raftkit::archetype::policies {
#ifndef FIXED
    int archive;
#endif
};
using store = raftkit::metadata_snapshots<raftkit::archetype::snapshot_store>;
using machine = raftkit::witness_machine;
static_assert(raftkit::detail::diagnose_together<machine, store, rules>::checked);
