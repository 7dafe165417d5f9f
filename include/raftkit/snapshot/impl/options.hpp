#pragma once
// The validation of snapshot_options.

#include <raftkit/snapshot/options.hpp>

RAFTKIT_NAMESPACE_BEGIN

RAFTKIT_INLINE result<void> snapshot_options::validate(const core::options& beside) const noexcept {
    const auto count_is_bad = [](u32 count, u32 least) { return count < least || count > 64; };
    if (snapshot_chunk_bytes < 4096 || snapshot_chunk_bytes > beside.message_bytes_max) {
        return detail::option_errors.snapshot_chunk_bytes.with(snapshot_chunk_bytes,
                                                               beside.message_bytes_max);
    }
    if (count_is_bad(snapshot_window_chunks, 0))
        return detail::option_errors.snapshot_window_chunks.with(snapshot_window_chunks);
    if (count_is_bad(snapshot_initial_credit, 0))
        return detail::option_errors.snapshot_initial_credit.with(snapshot_initial_credit);
    if (count_is_bad(snapshot_disk_depth, 1))
        return detail::option_errors.snapshot_disk_depth.with(snapshot_disk_depth);
    if (count_is_bad(snapshot_sends_max, 1))
        return detail::option_errors.snapshot_sends_max.with(snapshot_sends_max);
    if (count_is_bad(snapshot_chain_max, 1))
        return detail::option_errors.snapshot_chain_max.with(snapshot_chain_max);
    if (snapshot_lease < beside.election_timeout_max * 2) {
        return detail::option_errors.snapshot_lease.with(snapshot_lease,
                                                         beside.election_timeout_max);
    }
    if (snapshot_staging_ttl.ns < 0)
        return detail::option_errors.snapshot_staging_ttl.with(snapshot_staging_ttl);
    if (snapshot_scrub_interval.ns < 0)
        return detail::option_errors.snapshot_scrub_interval.with(snapshot_scrub_interval);
    if (snapshot_backoff_min.ns < 0 || snapshot_backoff_min > snapshot_backoff_max) {
        return detail::option_errors.snapshot_backoff_min.with(snapshot_backoff_min,
                                                               snapshot_backoff_max);
    }
    return {};
}

RAFTKIT_NAMESPACE_END
