#pragma once
// Rereads the closed segments of the log, to find latent disk corruption before a restart or a peer
// needs the data. A scrub uses only the files and not the engine, so it can run on another thread
// without blocking the log.
//
//   wal-1 ──▶ wal-2 ──▶ ... ──▶ wal-n: only its header, which records where wal-(n-1) ends
//
// A segment is intact if its frames (one for each group commit) form an unbroken checksum chain.
// The segment's own header records where the chain starts, and the next segment's header records
// where it ends (row 3 of the recovery table in storage/wal/README.md). A segment that compaction
// removes during the scrub is not reported as corrupt.

#include <string>

#include <raftkit/base/detail/owned.hpp>
#include <raftkit/base/result.hpp>

RAFTKIT_NAMESPACE_BEGIN

struct log_scrubbed;  // port/events.hpp

namespace wal_disk {
template <class Files>
class scrub_cycle;
}

/// One verification pass over the segments that exist when it starts. It is not thread-safe.
template <class Files>
class log_scrub {
public:
    log_scrub(Files files, std::string directory) noexcept;
    log_scrub(log_scrub&&) noexcept;
    log_scrub& operator=(log_scrub&&) noexcept;
    ~log_scrub();

    /// Verifies about the next 1 MiB of the log, but at least one frame (the data of one group
    /// commit). Blocks on the disk. If the step finds corruption, the pass skips the rest of that
    /// segment. A frame that stays unreadable counts as corrupt. Any other error aborts the pass.
    result<log_scrubbed> step() noexcept;

private:
    detail::owned<wal_disk::scrub_cycle<Files>> cycle_;
};

RAFTKIT_NAMESPACE_END

#if RAFTKIT_BODIES
#include <raftkit/storage/wal/impl/scrub.hpp>
#endif
