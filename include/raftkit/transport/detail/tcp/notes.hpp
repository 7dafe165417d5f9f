#pragma once
// Negotiates the protocol version, exchanges the capabilities of both nodes (`about`), and sends
// extension messages. A node offers version 2 by sending a marker, which is a version 1 message
// that lists the versions it supports. Each connection negotiates separately, so a node notices
// immediately when a peer has restarted with another software version.
//
//   hello ─▶ marker ─▶ their first frame ─┬─ a marker: use version 2 and send `about`
//                                         └─ anything else: use version 1

#include <raftkit/transport/detail/tcp/state.hpp>

RAFTKIT_NAMESPACE_BEGIN
namespace detail {

template <class Stream>
void tcp_state<Stream>::announce_program(const core::about& self) noexcept {
    own_program_ = self;
    for (const auto& each : connections_) {
        if (each->is_open() && each->speaks >= note_version) write_note(*each, self);
    }
}

template <class Stream>
void tcp_state<Stream>::send_marker(tcp_connection& over) noexcept {
    if (!own_program_ || over.lane != wire_lane::control) return;
    encoded_frame made;
    encode_marker({}, made);
    over.marked = true;
    if (!over.send(made, false)) hung_up(over);
}

template <class Stream>
void tcp_state<Stream>::take_marker(tcp_connection& from, version_range theirs) noexcept {
    if (from.speaks != 0 || theirs.min > theirs.max || theirs.max == 0)
        return end_for_garbage(from);
    const u8 ours = from.marked ? core::wire_newest : wire_version;
    if (theirs.min > ours) return refuse(from, from.peer, refusal_reason::other_version);
    from.speaks = std::min(theirs.max, ours);
    if (from.speaks < note_version) return take_about(from, {});
    write_note(from, *own_program_);
}

template <class Stream>
void tcp_state<Stream>::take_about(tcp_connection& from, const core::about& theirs) noexcept {
    from.said = theirs;
    tcp_peer& peer = peer_for(from.peer);
    if (from.opened == peer.opened_last) peer.process = theirs.process;
    report_program(from.peer, peer);
}

// Queues a report if the peer's capabilities have changed. The capabilities are taken from the
// newest control connection, because an older one may lead to a process that has since exited.
template <class Stream>
void tcp_state<Stream>::report_program(node_id id, tcp_peer& peer) noexcept {
    const tcp_connection* newest = nullptr;
    for (const tcp_connection* each : {peer.control.dialled, peer.control.accepted}) {
        if (each == nullptr || !each->said) continue;
        if (newest == nullptr || each->opened > newest->opened) newest = each;
    }
    if (!peer.reachable) {  // The capabilities must be reported again after a reconnection.
        peer.program.reset();
        programs_.erase_if([id](const core::note_envelope& each) { return each.peer == id; });
    }
    if (newest == nullptr || peer.program == newest->said) return;
    peer.program = newest->said;
    programs_.push_back({id, newest->incarnation, *newest->said});
}

// Sends an extension message, or drops it if no connection supports protocol version 2. A request
// to the leader prefers the connection on which the leader sends AppendEntries. The leader's TCP
// acknowledgement of the request can then travel in the same packet as its reply.
template <class Stream>
void tcp_state<Stream>::send_note(const core::note_envelope& mail) noexcept {
    const tcp_peer* peer = open_ ? peers_.find(mail.peer) : nullptr;
    if (peer == nullptr) return void(++counters_.frames_dropped);
    const tcp_link& link = peer->control;
    tcp_connection* preferred = link.sender();
    dispatch(mail.body, overloaded{[&](const core::read_ask&) { preferred = link.answerer(); },
                                   [&](const core::pass_ask&) { preferred = link.answerer(); },
                                   ignoring<core::about, core::read_tell, core::pass_tell>{}});
    for (tcp_connection* over : {preferred, link.dialled, link.accepted}) {
        if (over != nullptr && over->speaks >= note_version) return write_note(*over, mail.body);
    }
    ++counters_.frames_dropped;
}

// Writes an extension message, or counts it as dropped. The `about` message, which announces this
// node's capabilities, is never retransmitted. If it is dropped, the connection is therefore
// closed, so that the next connection sends it again.
template <class Stream>
void tcp_state<Stream>::write_note(tcp_connection& over, const core::note& body) noexcept {
    encoded_frame made;
    if (encode_note(body, made) && write_frame(over, made)) return;
    ++counters_.frames_dropped;
    if (std::holds_alternative<core::about>(body)) end(over);
}

}  // namespace detail
RAFTKIT_NAMESPACE_END
