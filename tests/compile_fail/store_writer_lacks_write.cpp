// expect: raftkit: SnapshotStore::writer lacks `result<void> write(const chunk&)`; see
// expect: docs/reference/concepts.md
#include <raftkit/concepts/archetypes.hpp>
#include <raftkit/concepts/diagnose.hpp>

struct store_writer_lacks_write : raftkit::archetype::snapshot_writer {
#ifndef FIXED
    int write = 0;
#endif
};
static_assert(raftkit::detail::diagnose_snapshot_writer<store_writer_lacks_write>::checked);
