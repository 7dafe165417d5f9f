#pragma once
// The settings of a router, and the statistics and reports that it gives to its host.

#include <string>

#include <raftkit/transport/tcp_options.hpp>

RAFTKIT_NAMESPACE_BEGIN
namespace hosting {

/// The settings of a router.
struct router_options {
    /// The interval between heartbeat batches. It must equal the heartbeat interval of the groups.
    duration heartbeat_interval = milliseconds(100);
    /// If false, no group becomes idle, and each leader sends its own heartbeats.
    bool batches_heartbeats = true;
    /// The maximum number of heartbeats in one frame. A larger batch is split.
    u32 batch_items_max = 4096;
    /// A peer is congested while its connection has more unsent bytes than this.
    u64 unsent_bytes_max = 1U << 20;
    /// The maximum number of groups that resume sending to one peer in one event-loop iteration.
    u32 resumed_groups_max = 32;
    /// The link is not read while the messages that wait for their groups exceed this size.
    u64 queued_bytes_max = 16U << 20;
    /// While a peer's heartbeats are overdue, this many other bytes from it are a sign of life.
    u64 backlog_bytes_min = 16U << 10;
    /// The minimum interval between two equal rejections of one peer by one group.
    duration rejection_interval = milliseconds(500);
};

/// The statistics of a router. The first three fields are current values, and the rest are totals.
struct router_counters {
    u64 idle_leaders = 0;     ///< The groups whose heartbeats the router sends.
    u64 connected_peers = 0;  ///< The hosts that are connected.
    u64 queued_bytes = 0;     ///< The size of the messages that wait for their groups.
    u64 frames_sent = 0, frames_received = 0;
    u64 frames_dropped = 0;     ///< Outgoing frames without a connection or queue space.
    u64 frames_rejected = 0;    ///< Incoming frames that failed an identity check.
    u64 frames_unroutable = 0;  ///< Incoming frames for a group that is not open.
    u64 heartbeats_sent = 0;    ///< Heartbeats that were sent in batches.
    u64 congestions = 0;        ///< How often a peer has become congested.
    u64 receive_pauses = 0;     ///< How often receive() left the link unread.
};

/// Reports that the configuration of `group` lists `host` at an unexpected address.
struct address_conflict {
    node_id host;
    u64 group = 0;
    std::string listed;    ///< The address in the group's configuration.
    std::string expected;  ///< The address at which the router has dialled the host so far.
    /// True if router::add_peer() has set `expected`, which then stays in use. Otherwise `expected`
    /// is from another group's configuration, and the router tries both until the host answers.
    bool pinned = false;
};

/// The callbacks through which a router reports to its host. Each may be null. They run inside
/// router::receive(), and must not open or close a group.
struct router_observer {
    void* context = nullptr;
    /// Reports each AppendEntries or InstallSnapshot for a group that is not open here. The host
    /// must ignore the groups that it has stored.
    void (*group_wanted)(void* context, u64 group, u64 cluster, node_id from) noexcept = nullptr;
    /// Reports that a host has connected or disconnected. If a host stays unreachable, the report
    /// is repeated once a minute with the reason in `why`.
    void (*peer_changed)(void* context, node_id peer, bool connected,
                         const error& why) noexcept = nullptr;
    /// Reports that this host or another one has rejected the connection between them.
    void (*peer_rejected)(void* context, const peer_refused& report) noexcept = nullptr;
};

}  // namespace hosting
RAFTKIT_NAMESPACE_END
