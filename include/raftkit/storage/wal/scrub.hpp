#pragma once
// Reads again what the log does not write any more, before a start or a peer needs it: what rots on
// a disk is found by who looks at it. It knows the files and nothing of the engine, so it
// may run in a context of its own, beside everything else, and costs the log nothing.
//
//   wal-1 ──▶ wal-2 ──▶ ... ──▶ the newest: only its header, which says where wal-(n-1) ended
//
// A segment is whole if its frames lead from where its header says that it begins to where the next
// one says (row 3 of the recovery table). What is retired meanwhile is no damage.

#include <string>

#include <raftkit/base/detail/owned.hpp>
#include <raftkit/base/result.hpp>

RAFTKIT_NAMESPACE_BEGIN

struct log_scrubbed;  // port/events.hpp

namespace wal_disk {
template <class Files>
class scrub_cycle;
}

// One cycle over the segments that are there when it begins.
template <class Files>
class log_scrub {
public:
    log_scrub(Files files, std::string directory) noexcept;
    log_scrub(log_scrub&&) noexcept;
    log_scrub& operator=(log_scrub&&) noexcept;
    ~log_scrub();

    // Reads on, for about a MiB, at least a frame. Damage costs the rest of its segment, an error
    // (the disk failed) the rest of the cycle.
    result<log_scrubbed> step() noexcept;

private:
    detail::owned<wal_disk::scrub_cycle<Files>> cycle_;
};

RAFTKIT_NAMESPACE_END

#if RAFTKIT_BODIES
#include <raftkit/storage/wal/impl/scrub.hpp>
#endif
