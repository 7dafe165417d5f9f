#pragma once
// Describes all groups of a server with --groups, for /readyz, the status page and the log.

#include <raftkit/remote/monitoring/overview.hpp>
#include <raftkit/remote/monitoring/readiness.hpp>
#include <raftkit/server_tools.hpp>

#include "server.hpp"

namespace kvd {

/// Returns the status of the first group that is not ready, or else that of group 1.
raftkit::node_status least_ready_status(server& host);
/// Returns the answer for /readyz. A node is ready if all its groups are ready.
monitoring::readiness_report groups_readiness(server& host);
/// Adds the groups, the nodes and the totals of the snapshots to a status page for the client
/// `asks`.
void describe_groups(server& host, const serving::channel& asks, monitoring::overview& page);

}  // namespace kvd
