#pragma once
// Sends each message to its peer, on the bulk connection if it is a snapshot chunk and on the
// control connection otherwise. A message that cannot be sent is dropped and counted.

#include <raftkit/transport/detail/tcp/state.hpp>

RAFTKIT_NAMESPACE_BEGIN
namespace detail {

inline bool answers_append(const envelope& mail) noexcept {
    return std::holds_alternative<append_reply>(mail.body);
}
inline bool answers_append(const bulk_envelope&) noexcept { return false; }

template <class Stream>
template <class Mail>
void tcp_state<Stream>::send(const Mail& mail, node_id to) noexcept {
    tcp_peer* peer = peers_.find(to);
    const wire_lane lane = lane_of(mail);
    if (peer != nullptr && open_) {
        const tcp_link& link = peer->link(lane);
        tcp_connection* over = answers_append(mail) ? link.answerer() : link.sender();
        if (write(over, mail)) return;
        if constexpr (std::is_same_v<Mail, bulk_envelope>) {
            if (over == nullptr && lane == wire_lane::bulk && park(to, *peer, mail)) return;
        }
    }
    ++counters_.frames_dropped;
}

template <class Stream>
template <class Mail>
bool tcp_state<Stream>::write(tcp_connection* over, const Mail& mail) noexcept {
    if (over == nullptr) return false;
    encoded_frame made;
    return encode(mail, made) && write_frame(*over, made);
}

// Writes or queues an encoded message (a frame). Returns false if the frame is dropped instead.
//
// A frame that is larger than the wire format allows is dropped, because the peer would close the
// connection. A single frame is allowed to exceed the send buffer's limit, because its log entry
// may have been accepted under a higher limit, either earlier or by another leader.
template <class Stream>
bool tcp_state<Stream>::write_frame(tcp_connection& over, encoded_frame& made) noexcept {
    if (made.size() > frame_body_max) return false;
    const u64 room = std::max(options_.buffer_bytes_max / 2, made.size() + small_frames_max);
    // If the send buffer is too full, flush it first. Data that is only waiting for the next
    // flush() must not cause this message to be dropped.
    if (over.queued_bytes() + made.size() > room && !over.is_stuck() && !over.flush()) {
        hung_up(over);
        return false;
    }
    const u64 queued = over.queued_bytes();
    if (queued + made.size() > room) return false;
    const bool large = made.size() > options_.message_bytes_max + small_frames_max;
    if (large && !takes_large(over, made.size())) return false;
    ++counters_.frames_sent;
    if (!over.send(made, host_flushes_, gathered_bytes_max)) {
        hung_up(over);
    } else if (host_flushes_ && queued == 0 && over.queued_bytes() != 0) {
        unflushed_.push_back(&over);
    }
    return true;
}

// Returns true if a large message of `bytes` bytes may be sent now, and records its size and time.
// If a message of at most this size recently made the peer disconnect, returns false until
// `large_again`, so that the connection stays open for smaller messages.
template <class Stream>
bool tcp_state<Stream>::takes_large(tcp_connection& over, u64 bytes) noexcept {
    tcp_peer& peer = peer_for(over.peer);
    const instant now = monotonic_now();
    if (over.large_bytes != 0 && now - over.large_sent >= hang_up_soon) {
        peer.refused_bytes = peer.hang_ups = 0;
    }
    if (peer.refused_bytes != 0 && bytes >= peer.refused_bytes && now < peer.large_again)
        return false;
    over.large_bytes = bytes;
    over.large_sent = now;
    return true;
}

template <class Stream>
void tcp_state<Stream>::flush() noexcept {
    host_flushes_ = true;
    for (tcp_connection* each : unflushed_) {
        if (!each->is_closed() && !each->flush()) hung_up(*each);
    }
    unflushed_.clear();
    if (!draining_) free_ended();
}

// Keeps a snapshot chunk until the bulk connection to the peer opens, and dials that connection if
// necessary. Returns false if the chunk cannot be kept. The bulk connection is dialled only on
// demand, so dropping the first chunks would make every transfer begin with a timeout.
template <class Stream>
bool tcp_state<Stream>::park(node_id to, tcp_peer& peer, const bulk_envelope& mail) noexcept {
    const auto* piece = std::get_if<snapshot_piece>(&mail.body);
    tcp_link& link = peer.bulk;
    if (piece == nullptr || !to_be_dialled(to, peer)) return false;
    if (link.parked_bytes + piece->bytes.size > options_.buffer_bytes_max / 2) return false;
    link.wanted = true;
    if (link.dialled == nullptr && !link.resolving) {
        if (link.retry_at > monotonic_now()) return false;  // The last dial was too recent.
        dial(to, peer, wire_lane::bulk, monotonic_now());
        if (link.dialled == nullptr && !link.resolving) return false;
    }
    parked_piece kept{mail, piece->bytes.keep()};
    if (kept.keep.size() != piece->bytes.size) return false;  // The copy ran out of memory.
    std::get_if<snapshot_piece>(&kept.mail.body)->bytes = bytes_view::of(kept.keep);
    link.parked_bytes += kept.keep.size();
    link.parked.push_back(std::move(kept));
    return true;
}

template <class Stream>
void tcp_state<Stream>::send_parked(tcp_link& link) noexcept {
    for (const parked_piece& each : link.parked) {
        if (!write(link.sender(), each.mail)) ++counters_.frames_dropped;
    }
    link.drop_parked();
}

}  // namespace detail
RAFTKIT_NAMESPACE_END
