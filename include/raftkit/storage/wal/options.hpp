#pragma once
// The numbers of the WAL: its share of the table in docs/reference/options.md. Checked by
// validate(), never clamped.

#include <string>
#include <vector>

#include <raftkit/base/instant.hpp>
#include <raftkit/base/result.hpp>

RAFTKIT_NAMESPACE_BEGIN

// none_unsafe writes and never waits for the disk: for tests and for throw-away data. A power cut
// then loses acknowledged entries, which Raft does not survive.
enum class wal_sync : u8 { data, none_unsafe };

std::vector<duration> default_prepare_delays();

struct wal_options {
    // automatic: past the page cache on ext4 and XFS, unless sync is none_unsafe. Where direct
    // writes are refused the log falls back to the page cache.
    enum class write_mode : u8 { automatic, direct, buffered };

    std::string directory;          // made if it is missing (0750)
    u64 segment_bytes = 64u << 20;  // a multiple of 4 KiB
    u32 spare_segments = 2;  // zero-filled ahead; one is the reserve for votes and compactions
    wal_sync sync = wal_sync::data;
    duration sync_inline_max =
        milliseconds(1);  // adaptive_runner: above it a thread waits for the disk
    // Between attempts to prepare a segment after one failed; the last one repeats.
    std::vector<duration> prepare_delays = default_prepare_delays();
    u32 file_mode = 0640;
    u64 seed =
        0;  // of nonces and incarnations; 0: drawn from the operating system. For simulations
    write_mode writes = write_mode::automatic;
    // A busy log rotates and retires segments beside its commits. Without that no crash leaves a
    // file of disk format 2, which the first release refuses.
    bool background_rotation = true;

    // `where` names the first row that is out of its range.
    result<void> validate() const noexcept;
};

RAFTKIT_NAMESPACE_END

#if RAFTKIT_BODIES
#include <raftkit/storage/wal/impl/options.hpp>
#endif
