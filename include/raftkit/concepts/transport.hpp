#pragma once
// Transport: best effort. It may lose, reorder and repeat; it must not corrupt or block. What a
// signature cannot say (testing/conform/transport.hpp tries it):
//
// - A message reaches the peer that it names and nobody else, under the sender's id and
//   incarnation; nodes of another cluster or group hear nothing.
// - What a message points to is lent for send(), and for the call of a sink; who needs it longer
//   takes a reference or copies. What was handed over may be kept by a reference.
// - Two lanes: chunks (snapshot_piece), and everything else. Each has a bound, beyond which it
//   loses; a full one stops neither the other nor other peers.
// - After close() nothing is posted or drained, also not what had arrived. A peer that comes back
//   is reached again.
// - What arrives is posted to the port, or queued for drain(). A node sleeps between its turns, so
//   a transport that queues must wake it: by completion_port::wake(), or by a descriptor that
//   attach() has added to the poller.
//
// docs/reference/concepts.md describes every member, the optional ones too.

#include <raftkit/concepts/storage.hpp>
#include <raftkit/core/idle.hpp>
#include <raftkit/core/note.hpp>

RAFTKIT_NAMESPACE_BEGIN

class poller;

namespace need {

template <class T>
concept transport_open = requires(T& t, const identity& who, completion_port p) {
    { t.open(who, p) } -> gives<void>;
};
template <class T>
concept transport_send = requires(T& t, const envelope& e) {  // keeps what it cannot write at once
    { t.send(e) } noexcept -> gives_nothing;
};
template <class T>
concept transport_bulk = requires(T& t, const bulk_envelope& e) {
    { t.send(e) } noexcept -> gives_nothing;
};
template <class T>
concept transport_members = requires(T& t, const configuration& c) {
    { t.members(c) } noexcept -> gives_nothing;
};
template <class T>
concept transport_close = requires(T& t) {
    { t.close() } noexcept -> gives_nothing;
};

// Optional members. Assert those that you mean to have, and no misspelling goes unnoticed.
template <class T>
concept transport_attach = requires(T& t, poller& loop) {  // before open
    { t.attach(loop) } -> gives<void>;
};

// Archetypes of what drain calls: two, because drain is a template.
template <int>
struct mail_sink {
    void operator()(const envelope&) noexcept;
    void operator()(const bulk_envelope&) noexcept;
    void operator()(peer_state) noexcept;
};
template <class T>
concept transport_drain = requires(T& t, mail_sink<0>& one, mail_sink<1>& other) {
    { t.drain(one) } noexcept -> gives_nothing;
    { t.drain(other) } noexcept -> gives_nothing;
};

// How large a message can be in the format of transport/wire.hpp, headers included.
struct frame_sizes {
    u32 usual_bytes_max = 0;  // of entries and chunks under this node's options: size buffers by it
    // Refuse only beyond this. An entry that was accepted under other options must still arrive.
    u32 bytes_max = 0;

    static constexpr frame_sizes for_payload(u32 bytes) noexcept {
        constexpr u32 headers = 128u << 10;
        return {bytes + headers, record_payload_max + headers};
    }
};
template <class T>
concept transport_flush = requires(T& t) { t.flush(); };
template <class T>
concept transport_expect_frames = requires(T& t) { t.expect_frames(frame_sizes{}); };
template <class T>
concept transport_know = requires(T& t, node_id peer) { t.know(peer, u64{}); };
template <class T>
concept transport_distrust = requires(T& t, const node_id peer) { t.distrust(peer); };
template <class T>
concept transport_begin_again = requires(T& t) { t.begin_again(u64{}); };
// Wire 2: notes, which arrive through drain().
template <class T>
concept transport_announce_program = requires(T& t, const core::about& self) {
    { t.announce_program(self) } noexcept -> gives_nothing;
};
template <class T>
concept transport_send_note = requires(T& t, const core::note_envelope& e) {
    { t.send_note(e) } noexcept -> gives_nothing;
};
template <class T>
concept transport_notes =
    transport_drain<T> && transport_announce_program<T> && transport_send_note<T>;
// A transport whose extension messages may be as large as an AppendEntries.
template <class T>
concept transport_large_notes = transport_notes<T> && requires { requires T::carries_large_notes; };
// A transport that many Raft groups share, and that sends the heartbeats of idle ones. Its drain()
// also delivers core::peer_heard and core::peer_congested.
template <class T>
concept transport_shared =
    transport_drain<T> && requires(T& t, node_id peer, const core::heartbeat_state& state) {
        { t.reaches(peer) } -> std::convertible_to<bool>;
        { t.allows_idle() } -> std::convertible_to<bool>;
        t.report(state);
    };

}  // namespace need

template <class T>
concept transport = need::transport_open<T> && need::transport_send<T> && need::transport_bulk<T> &&
                    need::transport_members<T> && need::transport_close<T>;
// No thread, no mailbox, no lock: the drive's poller calls it. drain() is called without attach(),
// too.
template <class T>
concept pollable_transport = transport<T> && need::transport_attach<T> && need::transport_drain<T>;

RAFTKIT_NAMESPACE_END
