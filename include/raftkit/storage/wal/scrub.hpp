#pragma once
// Rereads the closed segments of the log, to find latent disk corruption before a restart or a peer
// needs the data. A scrub uses only the files and not the engine, so it can run on another thread
// without blocking the log.
//
//   wal-1 ──▶ wal-2 ──▶ ... ──▶ wal-n: only its header, which records where wal-(n-1) ends
//
// A segment is intact if its frames lead from the start that its own header records to the end that
// the next header records (row 3 of the recovery table in README.md). A segment that is retired
// during the scrub is not reported as corrupt.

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

    /// Verifies about 1 MiB more, but at least one frame, and blocks on the disk. After corruption,
    /// the rest of that segment is skipped. An I/O error ends the pass.
    result<log_scrubbed> step() noexcept;

private:
    detail::owned<wal_disk::scrub_cycle<Files>> cycle_;
};

RAFTKIT_NAMESPACE_END

#if RAFTKIT_BODIES
#include <raftkit/storage/wal/impl/scrub.hpp>
#endif
