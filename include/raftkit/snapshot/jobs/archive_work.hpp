#pragma once
// The interface between a node and its archive job. A node without an archive compiles only this
// header, and not the job itself.

#include <vector>

#include <raftkit/snapshot/jobs/work_job.hpp>

RAFTKIT_NAMESPACE_BEGIN

template <class Into, class From>
class archive_job;  // Include snapshot/archive.hpp for the definition.

namespace detail {

/// The inputs and results of an archive job, which do not depend on the type of the store.
struct archive_work : work_job {
    using work_job::work_job;
    enum class command_t : u8 { open, append, seal, copy, merge };

    command_t command = command_t::open;
    identity who;              // For `open`.
    bool anew = false;         // For `append`: first discard the unpublished entries.
    std::vector<run> entries;  // For `append`, which empties the vector.
    // For `copy`: the snapshot to archive. The command is repeated until the copy is complete.
    snapshot_id state;
    // For `merge`: the size limit of a merged batch. The command is repeated while `crowded` is
    // set.
    u64 piece_bytes_max = 0;

    index_t reached;   // After `open` and `seal`: the last archived entry.
    index_t state_at;  // After `open`: the index of the newest archived snapshot.
    // After `open`: the size of the archived log after the newest archived snapshot.
    u64 bytes_after_state = 0;
    // After `open`: whether the archived log after the newest archived snapshot has a gap.
    bool gap = false;
    u64 piece_bytes = 0;   // After `append`: the size of the unpublished batch.
    bool crowded = false;  // After any command: there are batches to merge.

    bool has_open_writer = false;  // A writer is open, and destroying it may block.
};

}  // namespace detail

RAFTKIT_NAMESPACE_END
