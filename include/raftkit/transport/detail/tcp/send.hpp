#pragma once
// Output: frames go to the connection of their lane, or are dropped and counted.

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

// A frame that the other side would refuse for its size must not cost the connection. One may be
// larger than the buffer: an entry that was written when, or where, larger ones were allowed.
template <class Stream>
bool tcp_state<Stream>::write_frame(tcp_connection& over, encoded_frame& made) noexcept {
    if (made.size() > frame_body_max) return false;
    const u64 room = std::max(options_.buffer_bytes_max / 2, made.size() + small_frames_max);
    // What only waits for the end of the turn must not cost this frame its room.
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

// Not while its peer is left alone with such frames, so that it hears the rest.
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

// The bulk connection is dialled when there is something to send; what asked for it must not be
// lost to that, or every transfer would begin with a time-out.
template <class Stream>
bool tcp_state<Stream>::park(node_id to, tcp_peer& peer, const bulk_envelope& mail) noexcept {
    const auto* piece = std::get_if<snapshot_piece>(&mail.body);
    tcp_link& link = peer.bulk;
    if (piece == nullptr || !to_be_dialled(to, peer)) return false;
    if (link.parked_bytes + piece->bytes.size > options_.buffer_bytes_max / 2) return false;
    link.wanted = true;
    if (link.dialled == nullptr && !link.resolving) {
        if (link.retry_at > monotonic_now()) return false;  // it was tried just now
        dial(to, peer, wire_lane::bulk, monotonic_now());
        if (link.dialled == nullptr && !link.resolving) return false;
    }
    parked_piece kept{mail, piece->bytes.keep()};
    if (kept.keep.size() != piece->bytes.size) return false;  // no memory to copy it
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
