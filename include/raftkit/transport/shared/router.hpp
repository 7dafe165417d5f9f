#pragma once
// The router lets all Raft groups of a host share one link to the other hosts. It checks the
// identity in each frame, queues messages for their groups, limits how much a connection may queue,
// and sends and answers the heartbeats of idle groups. README.md describes the protocol.
//
// The router is deterministic: it has no thread, clock or random source. Each event-loop iteration
// of the host calls receive(), polls the groups that were woken, and calls advance().

#include <string>
#include <string_view>
#include <utility>

#include <raftkit/transport/shared/group_transport.hpp>
#include <raftkit/transport/shared/link.hpp>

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
    u64 frames_dropped = 0;       ///< Outgoing frames without a connection or queue space.
    u64 frames_rejected = 0;      ///< Incoming frames that failed an identity check.
    u64 frames_unroutable = 0;    ///< Incoming frames for a group that is not open.
    u64 heartbeats_sent = 0;      ///< Heartbeats that were sent in batches.
    u64 heartbeats_rejected = 0;  ///< Batched heartbeats that this host answered with "no".
    u64 congestions = 0;          ///< How often a peer has become congested.
    u64 receive_pauses = 0;       ///< How often receive() left the link unread.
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

/// Routes the messages of a host's groups over one link. Only transport_of() is thread-safe; call
/// everything else on the host's event loop. The router must outlive every open group_transport.
class router {
public:
    /// Takes ownership of `link`, such as `tcp_host_link(tcp_transport(options))`.
    template <host_link Link>
    explicit router(Link link, const router_options& options = {})
        : router(new Link(std::move(link)), detail::link_table_of<Link>, options) {}
    router(router&& other) noexcept;
    router& operator=(router&& other) noexcept;
    ~router();

    /// Sets the callbacks for reports about other hosts and missing groups.
    void observe(const router_observer& observer) noexcept;
    /// Registers the link with the event loop's poller, which must outlive close(). A TCP link
    /// needs this before open().
    result<void> attach(poller& loop) noexcept;
    /// Starts listening and dialling. `host.cluster` identifies the set of hosts and `host.self`
    /// this host; the other fields are ignored. A link without descriptors wakes the event loop
    /// through `port`. Fails with `invalid_option`, or with the link's error.
    result<void> open(const identity& host, completion_port port) noexcept;
    /// Closes all groups' transports and the link. Idempotent.
    void close() noexcept;
    /// Dials `peer` at `address` from now on, whatever the groups' configurations say.
    void add_peer(node_id peer, const std::string& address) noexcept;

    /// Returns a new, unopened Transport for `group`. Thread-safe.
    group_transport transport_of(u64 group);
    /// Starts sending and receiving for `group`. Does nothing unless its transport is open.
    void adopt(u64 group) noexcept;

    /// Reads the link, queues each message for its group and wakes that group, and answers
    /// heartbeat batches. Reads nothing while `queued_bytes_max` is exceeded.
    void receive(instant now) noexcept;
    /// Sends the heartbeat batches that are due, flushes the link, and wakes groups whose peer is
    /// no longer congested. Returns the latest time for the next event-loop iteration.
    instant advance(instant now) noexcept;
    /// Writes the queued frames to the link. advance() also does this.
    void flush() noexcept;

    /// Announces `metadata`, such as the address of a client port, to all other hosts. Fails with
    /// `too_large` above 1024 bytes.
    result<void> announce_metadata(std::string_view metadata) noexcept;
    /// Returns the metadata that the host `peer` last announced, or an empty string.
    std::string metadata_of(node_id peer) const noexcept;
    /// Returns true if the host `peer` is connected.
    bool is_connected(node_id peer) const noexcept;
    /// Returns the listening address, with the port that the system chose for ":0".
    std::string listening_at() const noexcept;
    /// Returns the statistics, which stay valid as long as the router.
    const router_counters& counters() const noexcept;

private:
    router(void* link, const detail::link_table& table, const router_options& options);

    detail::owned<detail::router_state> state_;
};

}  // namespace hosting
RAFTKIT_NAMESPACE_END
