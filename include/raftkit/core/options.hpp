#pragma once
// The numbers of the core: its share of the table in docs/reference/options.md. Checked by
// validate(), never clamped.

#include <algorithm>

#include <raftkit/base/block_pool.hpp>
#include <raftkit/base/detail/errors/options.hpp>
#include <raftkit/base/result.hpp>
#include <raftkit/core/types.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace core {

struct options {
    duration heartbeat_interval = milliseconds(100);
    // With lease_reads on the lower one is a number of the whole cluster: README.md.
    duration election_timeout_min = seconds(1), election_timeout_max = seconds(2);
    bool prevote = true, check_quorum = true;
    // Reads may be stale after the hypervisor paused this machine, with its clocks:
    // docs/guides/reads.md.
    bool lease_reads = false;
    duration lease_drift_max = milliseconds(50);
    bool first_start_trusted =
        false;  // `first_start = trusted`: the host vouches for an empty directory

    u32 inflight_messages_max = 256;
    u64 inflight_bytes_max = 8u << 20;
    u32 message_bytes_max = 1u << 20;
    u32 command_bytes_max = 4u << 20;
    u64 uncommitted_bytes_max = 64u << 20;
    u64 tail_resident_bytes = 4u << 20;
    u64 tail_bytes_max = 64u << 20;
    u32 apply_batch_entries_max = 512;
    u64 apply_bytes_max = 16u << 20;
    u64 promotion_lag_max = 1000;
    u32 priority = 100;  // to lead, up to 100. Votes never look at it
    /// If false, a node on an empty directory does not found a cluster with its bootstrap list
    /// until reconfigure() sets this on one of the listed voters (docs/guides/membership.md).
    bool founds_cluster = true;

    // `where` names the first row that is out of its range.
    result<void> validate() const noexcept;
};

inline result<void> options::validate() const noexcept {
    const auto invalid = [](const char* row) { return error{errc::invalid_option, 0, row}; };
    if (heartbeat_interval < milliseconds(1) || heartbeat_interval > minutes(1)) {
        return detail::option_errors.heartbeat_interval.with(heartbeat_interval);
    }
    if (election_timeout_min < heartbeat_interval * 5) {
        return detail::option_errors.election_timeout_min.with(election_timeout_min,
                                                               heartbeat_interval);
    }
    if (election_timeout_max <= election_timeout_min || election_timeout_max > minutes(10)) {
        return detail::option_errors.election_timeout_max.with(election_timeout_max,
                                                               election_timeout_min);
    }
    if (lease_reads && !check_quorum) return invalid(detail::option_errors.lease_reads);
    if (lease_drift_max.ns < 0 || (lease_reads && lease_drift_max >= election_timeout_min)) {
        return detail::option_errors.lease_drift_max.with(lease_drift_max, election_timeout_min);
    }
    if (inflight_messages_max < 1)
        return detail::option_errors.inflight_messages_max.with(inflight_messages_max);
    if (message_bytes_max < 4096 || message_bytes_max > 64u << 20) {
        return detail::option_errors.message_bytes_max.with(message_bytes_max);
    }
    if (command_bytes_max < 1 || command_bytes_max > 64u << 20) {
        return detail::option_errors.command_bytes_max.with(command_bytes_max);
    }
    if (inflight_bytes_max < message_bytes_max) {
        return detail::option_errors.inflight_bytes_max.with(inflight_bytes_max, message_bytes_max);
    }
    if (uncommitted_bytes_max < command_bytes_max) {
        return detail::option_errors.uncommitted_bytes_max.with(uncommitted_bytes_max,
                                                                command_bytes_max);
    }
    if (tail_resident_bytes < block_bytes)
        return detail::option_errors.tail_resident_bytes.with(tail_resident_bytes);
    if (tail_bytes_max < std::max<u64>(inflight_bytes_max, block_bytes))
        return detail::option_errors.tail_bytes_max.with(tail_bytes_max, inflight_bytes_max);
    if (apply_batch_entries_max < 1)
        return detail::option_errors.apply_batch_entries_max.with(apply_batch_entries_max);
    if (apply_bytes_max < 1) return detail::option_errors.apply_bytes_max.with(apply_bytes_max);
    if (priority > 100) return detail::option_errors.priority.with(priority);
    return {};
}

}  // namespace core

RAFTKIT_NAMESPACE_END
