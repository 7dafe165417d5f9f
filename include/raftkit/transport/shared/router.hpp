#pragma once
// The router lets all Raft groups of a host share one link to the other hosts. It checks the
// identity in each frame, queues messages for their groups, limits how much a connection may queue,
// and sends and answers the heartbeats of idle groups. The README.md in this folder describes the
// protocol.
//
// The router is deterministic: it has no thread, clock or random source. Each event-loop iteration
// of the host calls receive(), polls the groups that were woken, and calls advance().

#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include <raftkit/core/detail/rivals.hpp>
#include <raftkit/transport/shared/group_transport.hpp>
#include <raftkit/transport/shared/link.hpp>
#include <raftkit/transport/shared/router_options.hpp>

RAFTKIT_NAMESPACE_BEGIN
namespace hosting {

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
    /// Returns the address conflicts that have arisen since the last call, at most one per host.
    std::vector<address_conflict> take_address_conflicts() noexcept;

    /// Returns a new, unopened Transport for `group`. Thread-safe.
    group_transport transport_of(u64 group);
    /// Starts sending and receiving for `group`. Does nothing unless its transport is open.
    void adopt(u64 group) noexcept;

    /// For the scheduler: lends the host's identity to the router until close().
    void use_deployment(detail::deployment& shared) noexcept;
    /// For the scheduler: changes the cluster id of an adopted group whose replica is empty.
    void set_cluster(u64 group, u64 cluster) noexcept;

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
    /// Returns the current statistics.
    router_counters counters() const noexcept;
    /// Returns the link, for example to inspect its TLS streams. Requires: `Link` is the type that
    /// was passed to the constructor.
    template <host_link Link>
    const Link& link() const noexcept {
        return *static_cast<const Link*>(link_);
    }

private:
    router(void* link, const detail::link_table& table, const router_options& options);

    detail::owned<detail::router_state> state_;
    const void* link_;  // `state_` owns it.
};

}  // namespace hosting
RAFTKIT_NAMESPACE_END

#if RAFTKIT_BODIES
#include <raftkit/transport/impl/router.hpp>
#endif
