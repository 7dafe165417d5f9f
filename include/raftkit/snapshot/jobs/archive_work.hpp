#pragma once
// What a node asks of its archive's work. Without an archive it compiles no more of it than this.

#include <vector>

#include <raftkit/snapshot/jobs/work_job.hpp>

RAFTKIT_NAMESPACE_BEGIN

template <class Into, class From>
class archive_job;  // snapshot/archive.hpp brings it

namespace detail {

// What the node asks for and is told, of whatever store the archive is.
struct archive_work : work_job {
    using work_job::work_job;
    enum class command_t : u8 { open, append, seal, copy, merge };

    command_t command = command_t::open;
    identity who;              // open
    bool anew = false;         // append: forget what was taken before
    std::vector<run> entries;  // append: emptied by it
    snapshot_id state;         // copy, which is repeated until it is done
    u64 piece_bytes_max = 0;   // merge, which is repeated while it is

    index_t reached;            // after open and seal: the last entry that is there
    index_t state_at;           // after open: the newest state,
    u64 bytes_after_state = 0;  // the bytes of log after it,
    bool gap = false;           // and whether they lead to the last entry
    u64 piece_bytes = 0;        // after append
    bool crowded = false;       // after all of them: there is something to merge

    bool holds_some = false;  // begun and not published; letting go of it may block
};

}  // namespace detail

RAFTKIT_NAMESPACE_END
