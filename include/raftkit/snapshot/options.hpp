#pragma once
// The numbers of saving, shipping and installing snapshots: the rows `snapshot_*` of the option
// table. Checked by validate(), never clamped.

#include <raftkit/base/result.hpp>
#include <raftkit/core/options.hpp>

RAFTKIT_NAMESPACE_BEGIN

// What a request for a snapshot gets while another one is being made: share the next save with
// everybody who waits, be refused with `busy`, or have a save of its own, one after another.
enum class on_busy : u8 { join, refuse, queue };

// suggest_chunk_bytes() and suggest_depth() in tuning.hpp know numbers to begin with for a link and
// a disk.
struct snapshot_options {
    u32 snapshot_chunk_bytes = 256u << 10;
    /// The number of chunks that a receiver keeps outstanding, which bounds its memory use. If 0,
    /// the number adapts to the round-trip time and the bandwidth, up to 8 MiB or 8 chunks,
    /// whichever is more.
    u32 snapshot_window_chunks = 0;
    u32 snapshot_initial_credit = 8;  // sender: pieces unasked; 0: the receiver pulls them all
    u32 snapshot_disk_depth = 4;      // sender: chunks being read, over all peers
    u32 snapshot_sends_max = 4;       // sender: transfers at once
    duration snapshot_lease = seconds(30);
    duration snapshot_staging_ttl = minutes(60);  // of an install that ended early; 0: for ever
    u64 snapshot_hold_bytes_max = u64{1} << 30;   // of log kept for a snapshot on its way
    bool snapshot_fallback =
        true;  // keep the log behind the oldest kept snapshot, not only behind the newest
    u32 snapshot_chain_max = 8;  // a whole one and the deltas after it; 1: no deltas
    bool snapshot_reuse = true;
    bool snapshot_verify_published = false;  // read back before anything relies on it
    // All kept ones are read again, and what the log does not write any more; 0: never.
    duration snapshot_scrub_interval = minutes(24 * 60);
    on_busy snapshot_on_busy = on_busy::join;
    u32 snapshot_failures_max = 0;  // automatic saves in a row that may fail; 0: no limit
    duration snapshot_backoff_min = seconds(1), snapshot_backoff_max = minutes(5);
    u64 snapshot_free_min = u64{128} << 20;  // what a save leaves free, or fails; 0: not asked
    u64 snapshot_bytes_warn = u64{1} << 30;  // 0: off

    // `where` names the first row that is out of its range.
    result<void> validate(const core::options& beside) const noexcept;
};

RAFTKIT_NAMESPACE_END

#if RAFTKIT_BODIES
#include <raftkit/snapshot/impl/options.hpp>
#endif
