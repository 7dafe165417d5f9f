#pragma once
// The validation of snapshot_options.

#include <raftkit/snapshot/options.hpp>

RAFTKIT_NAMESPACE_BEGIN

RAFTKIT_INLINE result<void> snapshot_options::validate(const core::options& beside) const noexcept {
    const auto invalid = [](const char* row) { return error{errc::invalid_option, 0, row}; };
    const auto count_is_bad = [](u32 count, u32 least) { return count < least || count > 64; };
    if (snapshot_chunk_bytes < 4096 || snapshot_chunk_bytes > beside.message_bytes_max) {
        return invalid("snapshot_chunk_bytes: 4 KiB to message_bytes_max");
    }
    if (count_is_bad(snapshot_window_chunks, 1)) return invalid("snapshot_window_chunks: 1 to 64");
    if (count_is_bad(snapshot_initial_credit, 0))
        return invalid("snapshot_initial_credit: 0 to 64");
    if (count_is_bad(snapshot_disk_depth, 1)) return invalid("snapshot_disk_depth: 1 to 64");
    if (count_is_bad(snapshot_sends_max, 1)) return invalid("snapshot_sends_max: 1 to 64");
    if (count_is_bad(snapshot_chain_max, 1)) return invalid("snapshot_chain_max: 1 to 64");
    if (snapshot_lease < beside.election_timeout_max * 2) {
        return invalid("snapshot_lease: at least two election timeouts");
    }
    if (snapshot_staging_ttl.ns < 0) return invalid("snapshot_staging_ttl: not negative");
    if (snapshot_scrub_interval.ns < 0) return invalid("snapshot_scrub_interval: not negative");
    if (snapshot_backoff_min.ns < 0 || snapshot_backoff_min > snapshot_backoff_max) {
        return invalid("snapshot_backoff_min: at most snapshot_backoff_max");
    }
    return {};
}

RAFTKIT_NAMESPACE_END
