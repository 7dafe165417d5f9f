#pragma once
// Sends each message to its peer, on the bulk connection if it is a snapshot chunk and on the
// control connection otherwise. A message that cannot be sent is dropped and counted.

#include <raftkit/transport/detail/tcp/state.hpp>

RAFTKIT_NAMESPACE_BEGIN
namespace detail {

inline bool is_append_reply(const envelope& mail) noexcept {
    return std::holds_alternative<append_reply>(mail.body);
}
inline bool is_append_reply(const bulk_envelope&) noexcept { return false; }

template <class Stream>
template <class Mail>
void tcp_state<Stream>::send(const Mail& mail, node_id to) noexcept {
    tcp_peer* peer = peers_.find(to);
    const wire_lane lane = lane_of(mail);
    if (peer != nullptr && open_) {
        const tcp_link& link = has_only_inbound_control(*peer) ? peer->control : peer->link(lane);
        tcp_connection* connection = is_append_reply(mail) ? link.answerer() : link.sender();
        if (write(connection, mail)) return;
        if constexpr (std::is_same_v<Mail, bulk_envelope>) {
            encoded_frame made;
            if (connection == nullptr && lane == wire_lane::bulk && encode(mail, made) &&
                queue_chunk_until_connected(to, *peer, made))
                return;
        }
    }
    ++counters_.frames_dropped;
}

template <class Stream>
template <class Mail>
bool tcp_state<Stream>::write(tcp_connection* connection, const Mail& mail) noexcept {
    if (connection == nullptr) return false;
    encoded_frame made;
    return encode(mail, made) && write_frame(*connection, made);
}

// Writes or queues an encoded message (a frame). Returns false if the frame is dropped instead.
//
// A frame that is larger than the wire format allows is dropped, because the peer would close the
// connection. A single frame is allowed to exceed the send buffer's limit, because its log entry
// may have been accepted under a higher limit, either earlier or by another leader.
template <class Stream>
bool tcp_state<Stream>::write_frame(tcp_connection& connection, encoded_frame& made) noexcept {
    if (made.size() > frame_body_max) return false;
    const u64 buffer_limit =
        std::max(options_.buffer_bytes_max / 2, made.size() + small_frames_reserve);
    // If the send buffer is too full, flush it first. Data that is only waiting for the next
    // flush() must not cause this message to be dropped.
    if (connection.queued_bytes() + made.size() > buffer_limit && !connection.is_stuck() &&
        !connection.flush()) {
        on_connection_lost(connection);
        return false;
    }
    const u64 queued = connection.queued_bytes();
    if (queued + made.size() > buffer_limit) return false;
    const bool large = made.size() > options_.message_bytes_max + small_frames_reserve;
    if (large && !admit_large_frame(connection, made.size())) return false;
    ++counters_.frames_sent;
    if (!connection.send(made, host_flushes_, batched_bytes_max)) {
        on_connection_lost(connection);
    } else if (host_flushes_ && queued == 0 && connection.queued_bytes() != 0) {
        unflushed_.push_back(&connection);
    }
    return true;
}

// Returns true if a large message of `bytes` bytes may be sent now, and records its size and time.
// If a message of at most this size recently made the peer disconnect, returns false until
// `large_again`, so that the connection stays open for smaller messages.
template <class Stream>
bool tcp_state<Stream>::admit_large_frame(tcp_connection& connection, u64 bytes) noexcept {
    tcp_peer& peer = peer_for(connection.peer);
    const instant now = monotonic_now();
    if (connection.large_bytes != 0 && now - connection.large_sent >= size_rejection_window) {
        peer.refused_bytes = peer.hang_ups = 0;
    }
    if (peer.refused_bytes != 0 && bytes >= peer.refused_bytes && now < peer.large_again)
        return false;
    connection.large_bytes = bytes;
    connection.large_sent = now;
    return true;
}

template <class Stream>
void tcp_state<Stream>::flush() noexcept {
    host_flushes_ = true;
    for (tcp_connection* each : unflushed_) {
        if (!each->is_closed() && !each->flush()) on_connection_lost(*each);
    }
    unflushed_.clear();
    if (!draining_) free_closed_connections();
}

// Keeps a snapshot chunk until the bulk connection to the peer opens, and dials that connection if
// necessary. Returns false if the chunk cannot be kept. The bulk connection is dialled only on
// demand, so dropping the first chunks would make every transfer begin with a timeout.
template <class Stream>
bool tcp_state<Stream>::queue_chunk_until_connected(node_id to, tcp_peer& peer,
                                                    encoded_frame& made) noexcept {
    tcp_link& link = peer.bulk;
    if (!should_dial(to, peer)) return false;
    if (link.parked_bytes + made.tail.size > options_.buffer_bytes_max / 2) return false;
    link.wanted = true;
    if (link.dialled == nullptr && !link.resolving) {
        if (link.retry_at > monotonic_now()) return false;  // The last dial was too recent.
        dial(to, peer, wire_lane::bulk, monotonic_now());
        if (link.dialled == nullptr && !link.resolving) return false;
    }
    made.copied = made.tail.keep();
    if (made.copied.size() != made.tail.size) return false;  // The copy ran out of memory.
    made.tail = bytes_view::of(made.copied);
    link.parked_bytes += made.tail.size;
    link.parked.push_back(std::move(made));
    return true;
}

template <class Stream>
void tcp_state<Stream>::send_queued_chunks(tcp_link& link) noexcept {
    // A failed write closes the connection, which clears `link.parked`.
    lean_vector<encoded_frame> parked = std::move(link.parked);
    link.drop_parked();
    for (encoded_frame& each : parked) {
        if (link.sender() == nullptr || !write_frame(*link.sender(), each))
            ++counters_.frames_dropped;
    }
}

}  // namespace detail
RAFTKIT_NAMESPACE_END
