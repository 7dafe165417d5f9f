// expect: raftkit: with() accepts only one Storage and one SnapshotStore
#include <raftkit/node/open_options.hpp>
#include <raftkit/snapshot/store/none.hpp>

#ifdef FIXED
auto chosen = raftkit::open_options().with(raftkit::no_snapshots());
#else
auto chosen = raftkit::open_options().with(raftkit::no_snapshots(), raftkit::no_snapshots());
#endif
