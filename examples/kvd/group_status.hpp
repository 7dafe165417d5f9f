#pragma once
// Describes all groups of a server with --groups, for /readyz, the status page and the log.

#include <raftkit/remote/monitoring/overview.hpp>
#include <raftkit/remote/monitoring/readiness.hpp>
#include <raftkit/server_tools.hpp>

#include "server.hpp"

namespace kvd {

/// Returns the answer for /readyz, given the status of the least ready group.
monitoring::readiness_report groups_readiness(server& host, const raftkit::node_status& now);
/// Adds the groups, the nodes and the totals of the snapshots to a status page for the client
/// `asks`.
void describe_groups(server& host, const serving::channel& asks, monitoring::overview& page);

}  // namespace kvd
