#pragma once
// The options that all groups of a host must have in common.

#include <raftkit/base/detail/errors/hosts.hpp>
#include <raftkit/node/options.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace hosting {

/// Returns an `invalid_option` error that names the first fixed option in which `group` differs
/// from `host`. Batched heartbeats need equal timeouts, and the connections have one size limit.
/// `lease_reads` is fixed because a crash notice ends a follower's promise to a process that has
/// declared that it uses no lease. A group that reopened with leases could then read stale data.
inline error check_fixed_options(const node_options& host, const node_options& group) noexcept {
    const auto differs = [](const char* option) {
        return detail::about({errc::invalid_option, 0, detail::host_errors.fixed_option}, option);
    };
    if (group.who.self != host.who.self) return differs("who.self");
    if (group.cluster_name != host.cluster_name) return differs("cluster_name");
    if (group.heartbeat_interval != host.heartbeat_interval) return differs("heartbeat_interval");
    if (group.election_timeout_min != host.election_timeout_min)
        return differs("election_timeout_min");
    if (group.election_timeout_max != host.election_timeout_max)
        return differs("election_timeout_max");
    if (group.lease_reads != host.lease_reads) return differs("lease_reads");
    if (group.check_quorum != host.check_quorum) return differs("check_quorum");
    if (group.prevote != host.prevote) return differs("prevote");
    if (group.message_bytes_max != host.message_bytes_max) return differs("message_bytes_max");
    if (group.command_bytes_max != host.command_bytes_max) return differs("command_bytes_max");
    return {};
}

}  // namespace hosting

RAFTKIT_NAMESPACE_END
