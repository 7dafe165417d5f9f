#pragma once
// The functions that only a host of many groups calls. transport/shared/tcp_host_link.hpp includes
// this file, so that single nodes do not compile it.

#include <raftkit/transport/detail/tcp/state.hpp>

RAFTKIT_NAMESPACE_BEGIN
namespace detail {

// Sets the address of a peer unless it is pinned. An empty address stops the dialling.
template <class Stream>
void tcp_state<Stream>::suggest_address(node_id id, const std::string& address) {
    if (id == self_.self) return;
    tcp_peer& peer = peer_for(id);
    peer.listed = !address.empty();
    if (!peer.pinned && peer.listed && address != peer.address) {
        // A connection to the old address does not show that the host is at the new one, and a
        // failure to connect to the new one does not show that its process has exited.
        peer.process = 0;
        if (peer.control.dialled != nullptr) disconnect(*peer.control.dialled);
        peer.control.retry_at = {};
    }
    if (!peer.pinned) peer.moved_to(address);
    if (open_) rearm_timer();
}

// Returns the control connection for tagged frames, or null. That connection must lead to the
// peer's newest process, because an older connection may lead to a process that has exited.
template <class Stream>
auto tcp_state<Stream>::host_connection(node_id id, bool is_reply) const noexcept
    -> tcp_connection* {
    const tcp_peer* peer = peers_.find(id);
    if (peer == nullptr || !peer->program) return nullptr;
    const tcp_link& link = peer->control;
    for (tcp_connection* each : {is_reply ? link.accepted : nullptr, link.dialled, link.accepted}) {
        if (each != nullptr && each->said && each->said->process == peer->program->process)
            return each;
    }
    return nullptr;
}

template <class Stream>
bool tcp_state<Stream>::send_host_frame(node_id to, bool is_reply, encoded_frame& made) noexcept {
    tcp_connection* connection = host_connection(to, is_reply);
    return connection != nullptr && write_frame(*connection, made);
}

template <class Stream>
bool tcp_state<Stream>::send_bulk_frame(node_id to, encoded_frame& made) noexcept {
    tcp_peer* peer = open_ ? peers_.find(to) : nullptr;
    if (peer == nullptr) return false;
    if (has_only_inbound_control(*peer)) return send_host_frame(to, true, made);
    if (tcp_connection* connection = peer->bulk.sender()) return write_frame(*connection, made);
    return queue_chunk_until_connected(to, *peer, made);
}

template <class Stream>
u64 tcp_state<Stream>::unsent_bytes(node_id to) const noexcept {
    const tcp_connection* connection = host_connection(to, false);
    return connection != nullptr ? connection->queued_bytes() : 0;
}

// Returns true if `process` has answered at the address of the host `id`.
template <class Stream>
bool tcp_state<Stream>::is_at_address(node_id id, u64 process) const noexcept {
    const tcp_peer* peer = peers_.find(id);
    const tcp_connection* dialled = peer != nullptr ? peer->control.dialled : nullptr;
    return dialled != nullptr && dialled->said && dialled->said->process == process;
}

}  // namespace detail
RAFTKIT_NAMESPACE_END
