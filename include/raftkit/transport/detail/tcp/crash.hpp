#pragma once
// When a process dies, its kernel closes its connections and refuses the next ones. A network that
// fails is silent instead, so the host hears of the one long before a time-out tells of the other.

#include <errno.h>

#include <raftkit/transport/detail/tcp/state.hpp>

RAFTKIT_NAMESPACE_BEGIN
namespace detail {

// After its last connection has ended. Seldom, for a peer may hang up after each hello.
template <class Stream>
void tcp_state<Stream>::probe_soon(tcp_peer& peer) noexcept {
    if (peer.process == 0 || peer.has_open_connection()) return;
    const instant now = monotonic_now();
    if (now < peer.probe_again) return;
    peer.probe_again = now + options_.reconnect_max;
    peer.control.delay.reset();
    peer.control.retry_at = now;
}

// Another of its addresses may still answer.
template <class Stream>
void tcp_state<Stream>::dial_failed(node_id id, tcp_peer& peer, const error& why) noexcept {
    if (why.os != ECONNREFUSED || !peer.control.untried.empty()) return;
    if (peer.process == 0 || peer.has_open_connection()) return;
    gone_.push_back({id, std::exchange(peer.process, 0)});
}

}  // namespace detail
RAFTKIT_NAMESPACE_END
