// expect: a store of bytes is not a Storage; wrap it in byte_log::threaded<Store> or
// expect: an object client is not a SnapshotStore; wrap it in object_snapshots<Client>
#include <raftkit/concepts/diagnose.hpp>
#include <raftkit/snapshot/store/object.hpp>
#include <raftkit/storage/byte_log.hpp>
#include <raftkit/testing/sim/bucket.hpp>

using namespace raftkit;

struct rows {
    result<std::string> get(u64);
    result<void> commit(const byte_log::transaction&);
};

#ifdef FIXED
// A valid component may have the members that suggest a missing adapter.
struct my_log : byte_log::threaded<rows> {
    void commit();
};
struct my_store : object_snapshots<testing::sim_objects> {
    result<void> put(const std::string&, byte_span);
};
#else
using my_log = rows;
using my_store = testing::sim_objects;
#endif
static_assert(detail::diagnose_storage<my_log>::checked);
static_assert(detail::diagnose_snapshot_store<my_store>::checked);
