#pragma once
// Closes connections, and frees them once no caller uses them.

#include <raftkit/base/detail/few.hpp>
#include <raftkit/transport/detail/tcp/state.hpp>

RAFTKIT_NAMESPACE_BEGIN
namespace detail {

// Closes a connection, and reports the failure of its stream if there was one.
template <class Stream>
void tcp_state<Stream>::end(tcp_connection& which) noexcept {
    if (which.is_closed()) return;
    if constexpr (Stream::secures) tell_failure(which, which.peer);
    close(which);
}

// Closes the socket and detaches the connection from its peer. The object lives until free_ended(),
// because a caller up the stack may still refer to it or to bytes borrowed from its input buffer.
template <class Stream>
void tcp_state<Stream>::close(tcp_connection& which) noexcept {
    tcp_peer* peer = which.peer ? peers_.find(which.peer) : nullptr;
    if constexpr (Stream::secures) {
        if (peer != nullptr) end_secured(which, peer->link(which.lane));
    }
    which.close();
    if (peer == nullptr) return;
    tcp_link& link = peer->link(which.lane);
    if (link.dialled == &which) {
        link.dialled = nullptr;
        // Reset the reconnection delay only if the connection stayed open for a while. The delay
        // thus keeps growing if the peer closes every connection soon after it opens.
        const bool opened = which.opened != instant{};
        link.dropped = opened && monotonic_now() - which.opened < options_.reconnect_max;
        if (opened && !link.dropped) link.delay.reset();
        if (opened) link.untried.clear();
        if (!link.untried.empty()) link.retry_at = {};  // Try the next address immediately.
        link.drop_parked();
    }
    if (link.accepted == &which) link.accepted = nullptr;
    note_reachable(which.peer, *peer);
    if (which.opened == instant{}) return;
    report_program(which.peer, *peer);
    probe_soon(*peer);
}

// Handles a connection that was closed by the peer or broken by the network. Older software
// versions close the connection when a message exceeds their size limit. If the peer repeatedly
// disconnects soon after a large message, the transport therefore drops messages of that size for a
// growing interval.
template <class Stream>
void tcp_state<Stream>::hung_up(tcp_connection& which) noexcept {
    unanswered(which);
    tcp_peer* peer = which.large_bytes != 0 ? peers_.find(which.peer) : nullptr;
    if (peer != nullptr && !which.is_closed()) {
        const instant now = monotonic_now();
        if (now - which.large_sent >= hang_up_soon) peer->hang_ups = 0;
        peer->refused_bytes = which.large_bytes;
        const u32 before = std::min(peer->hang_ups++, 7U);
        if (before != 0) peer->large_again = now + milliseconds(250) * (i64{1} << before);
        if (before >= 2) {
            constexpr auto reason = refusal_reason::garbage;
            refusals_.push_back({which.peer, reason, true,
                                 about_peer(errc::too_large, place_of(reason, true), which.peer,
                                            address_of(which.peer, which))});
        }
    }
    end(which);
}

// Closes a connection that delivered invalid data. If the peer had not yet identified itself with a
// valid hello, the event is counted but not reported as a rejection, because any host can send data
// to the port.
template <class Stream>
void tcp_state<Stream>::end_for_garbage(tcp_connection& which) noexcept {
    ++counters_.garbage;
    unanswered(which);
    if (which.is_open()) {
        constexpr auto reason = refusal_reason::garbage;
        refusals_.push_back({which.peer, reason, false,
                             about_peer(errc::corrupt, place_of(reason, false), which.peer,
                                        address_of(which.peer, which))});
    }
    end(which);
}

// Closes the connection whose message the node is currently handling, if it belongs to `peer`. The
// node calls this when it finds a corrupt log record in an AppendEntries. The transport cannot
// detect that itself, because only the Raft core verifies the checksums of records.
template <class Stream>
void tcp_state<Stream>::distrust(node_id peer) noexcept {
    if (reading_ != nullptr && reading_->peer == peer && !reading_->is_closed())
        end_for_garbage(*reading_);
}

// Closes the oldest incoming connection that has not yet identified itself with a hello, if there
// are at least `strangers_max` such connections.
template <class Stream>
void tcp_state<Stream>::end_oldest_stranger() noexcept {
    std::size_t strangers = 0;
    tcp_connection* oldest = nullptr;
    for (const auto& each : connections_) {
        if (each->dialled() || each->is_open() || each->is_closed()) continue;
        ++strangers;
        if (oldest == nullptr) oldest = each.get();  // The list is in order of arrival.
    }
    if (strangers >= strangers_max) end(*oldest);
}

// Queues a report if the peer's reachability has changed. A peer is reachable while it has an open
// control connection.
template <class Stream>
void tcp_state<Stream>::note_reachable(node_id id, tcp_peer& peer) noexcept {
    const bool reachable = peer.control.sender() != nullptr;
    if (reachable == peer.reachable) return;
    peer.reachable = reachable;
    peer.unreached_since = peer.unreached_reported = never;
    states_.push_back({id, reachable});
}

// Frees the closed connections. Also forgets each disconnected peer that is known only because it
// once connected: it is not in the configuration, and has no fixed address or expected incarnation.
template <class Stream>
void tcp_state<Stream>::free_ended() noexcept {
    const auto ended = [](const auto& each) { return each->is_closed(); };
    if (!some_of(connections_, ended)) return;
    readable_.erase_if([](const tcp_connection* each) { return each->is_closed(); });
    unflushed_.erase_if([](const tcp_connection* each) { return each->is_closed(); });
    connections_.erase_if(ended);
    for (auto at = peers_.begin(); at != peers_.end();) {
        const tcp_peer& peer = at->second;
        const bool unknown = !peer.listed && !peer.pinned && peer.incarnation == 0;
        at = unknown && !peer.connected() ? peers_.erase(at) : at + 1;
    }
    rearm();
}

}  // namespace detail
RAFTKIT_NAMESPACE_END
