#pragma once
// Detects that a peer's process has exited. The peer's kernel then closes its connections and
// rejects new ones with ECONNREFUSED, whereas a failed network is silent. The node can therefore
// learn of a crash long before a timeout would expire.

#include <errno.h>

#include <algorithm>

#include <raftkit/transport/detail/tcp/state.hpp>

RAFTKIT_NAMESPACE_BEGIN
namespace detail {

// Handles a Raft message on a connection that has not announced its process. If the connection is
// newer than the last announcement, the sender may be a new process that takes a lease, so the old
// process's exit must not be reported. Snapshot chunks need no such handling, because they neither
// start nor extend a lease.
template <class Stream>
void tcp_state<Stream>::on_unannounced_message(const tcp_connection& from) noexcept {
    tcp_peer& peer = peer_for(from.peer);
    if (from.opened < peer.process_since) return;
    peer.process = 0;
    peer.process_since = from.opened;
}

// Schedules an immediate dial if the peer's last connection has closed, to find out whether its
// process has exited. Each process is probed at most once per `reconnect_max`, because one that
// closes every connection right after the handshake would otherwise be dialled in a tight loop.
template <class Stream>
void tcp_state<Stream>::schedule_exit_probe(tcp_peer& peer) noexcept {
    if (peer.process == 0 || peer.has_open_connection()) return;
    const instant now = monotonic_now();
    if (peer.process == peer.probed_process && now < peer.probe_again) return;
    peer.probed_process = peer.process;
    peer.repeats_probe = true;
    peer.probe_again = now + options_.reconnect_max;
    peer.control.delay.reset();
    peer.control.retry_at = now;
}

// Returns the time at which a connection is closed unless it has opened. A probe has little time
// for its TCP handshake, because the kernel can drop a SYN while it closes the listener, and TCP
// would retransmit only after a second. The attempt that repeats the probe has the usual timeout.
template <class Stream>
instant tcp_state<Stream>::handshake_deadline(const tcp_connection& connection) const noexcept {
    if (connection.phase != connection_phase::connecting) return connection.give_up;
    const tcp_peer* peer = peers_.find(connection.peer);
    if (peer == nullptr || !peer->repeats_probe || peer->control.dialled != &connection)
        return connection.give_up;
    const duration timeout =
        std::min(milliseconds(50) + peer->control.connect_time * 2, milliseconds(500));
    return earliest(connection.give_up, connection.created + timeout);
}

// Reports that the peer's process has exited if the dial failed with ECONNREFUSED. The report waits
// until all addresses of the peer have been tried, because another one may still answer. If an
// address has timed out, the peer may be alive there, so the attempt reports nothing.
template <class Stream>
void tcp_state<Stream>::report_exit_if_refused(node_id id, tcp_peer& peer,
                                               const error& why) noexcept {
    if (why.os != ECONNREFUSED || !peer.control.untried.empty() || peer.control.timed_out) return;
    if (peer.process == 0 || peer.has_open_connection()) return;
    events_.add_exit(id, std::exchange(peer.process, 0));
}

}  // namespace detail
RAFTKIT_NAMESPACE_END
