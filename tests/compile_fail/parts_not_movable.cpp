// expect: raftkit: Storage is not movable
// expect: raftkit: Transport is not movable
// expect: raftkit: SnapshotStore is not movable
#include <raftkit/concepts/archetypes.hpp>
#include <raftkit/concepts/diagnose.hpp>

using namespace raftkit;

struct own_storage : archetype::storage {
#ifndef FIXED
    std::mutex guard;
#endif
};
static_assert(detail::diagnose_storage<own_storage>::checked);

struct own_transport : archetype::transport {
#ifndef FIXED
    std::mutex guard;
#endif
};
static_assert(detail::diagnose_transport<own_transport>::checked);

struct own_snapshot_store : archetype::snapshot_store {
#ifndef FIXED
    std::mutex guard;
#endif
};
static_assert(detail::diagnose_owned_store<own_snapshot_store>::checked);
