#pragma once
// An archive holds snapshots and every entry that was committed between them, so that the state at
// any index or time can be restored (node/restore_to.hpp). Any snapshot store can hold an archive.
//
//   snapshots ──copy_snapshot──▶    state 100              state 800
//   entries ──archive_writer───▶  log 1..500     log 501..900     log 901..1300
//
//   at 1000: state 800, then 801..900 and 901..1000

#include <raftkit/snapshot/archived_log.hpp>
#include <raftkit/snapshot/jobs/archive_job.hpp>

RAFTKIT_NAMESPACE_BEGIN

/// To have a node archive its committed entries and its snapshots, give its policies a member of
/// this type named `archive`. `store` must not be the node's own snapshot store.
template <class Store>
struct log_archive {
    Store store;
    duration every = minutes(1);  ///< The interval at which entries are archived.
    /// Once this many bytes of entries are waiting, they are archived before the interval has
    /// elapsed.
    u64 piece_bytes = u64{64} << 20;
};

RAFTKIT_NAMESPACE_END
