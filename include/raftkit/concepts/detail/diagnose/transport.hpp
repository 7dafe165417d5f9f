#pragma once
// Compile-time messages for a type that is not a valid Transport (concepts/diagnose.hpp).

#include <raftkit/concepts/diagnose/optional.hpp>
#include <raftkit/concepts/diagnose/say.hpp>
#include <raftkit/concepts/transport.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace detail {

namespace lax {

template <class T>
concept send = requires(T& t, const envelope& e) {
    { t.send(e) } -> std::same_as<void>;
};
template <class T>
concept send_bulk = requires(T& t, const bulk_envelope& e) {
    { t.send(e) } -> std::same_as<void>;
};
template <class T>
concept members = requires(T& t, const configuration& c) {
    { t.members(c) } -> std::same_as<void>;
};
template <class T>
concept drain = requires(T& t, need::mail_sink<0>& one, need::mail_sink<1>& two) {
    t.drain(one);
    t.drain(two);
};
template <class T>
concept attach = requires(T& t, poller& loop) { t.attach(loop); };

}  // namespace lax

namespace optional_in_transport {
RAFTKIT_OPTIONAL("Transport", attach, need::transport_attach, "result<void> attach(poller&)",
                 Attach, atach, attach_to);
RAFTKIT_OPTIONAL("Transport", drain, need::transport_drain,
                 "template <class Sink> void drain(Sink&) noexcept", Drain, drian, drain_into);
RAFTKIT_OPTIONAL("Transport", flush, need::transport_flush, "void flush() noexcept", Flush, flsuh,
                 flush_all);
RAFTKIT_OPTIONAL("Transport", expect_frames, need::transport_expect_frames,
                 "void expect_frames(need::frame_sizes) noexcept", expectFrames, expect_frame,
                 expected_frames);
RAFTKIT_OPTIONAL("Transport", know, need::transport_know,
                 "void know(node_id peer, u64 incarnation) noexcept", Know, knows, know_peer);
RAFTKIT_OPTIONAL("Transport", distrust, need::transport_distrust,
                 "void distrust(node_id peer) noexcept", Distrust, mistrust, distrust_peer);
RAFTKIT_OPTIONAL("Transport", announce_program, need::transport_announce_program,
                 "void announce_program(const core::about&) noexcept", announceProgram,
                 anounce_program, announce_programme);
RAFTKIT_OPTIONAL("Transport", send_note, need::transport_send_note,
                 "void send_note(const core::note_envelope&) noexcept", sendNote, SendNote,
                 send_notes);
RAFTKIT_OPTIONAL("Transport", begin_again, need::transport_begin_again,
                 "void begin_again(u64 incarnation) noexcept", beginAgain, BeginAgain,
                 begins_again);
using all = optional_members<attach, drain, flush, expect_frames, know, distrust, announce_program,
                             send_note, begin_again>;
}  // namespace optional_in_transport

template <class T>
struct diagnose_drain {
    RAFTKIT_SAY_BOTH(lax::drain<T>, need::transport_drain<T>, "a pollable Transport",
                     "template <class Sink> void drain(Sink&)", "noexcept");
    RAFTKIT_SAY_OPTIONAL(!lax::attach<T> || need::transport_attach<T>, "Transport", "attach",
                         "result<void> attach(poller&)");
    static constexpr bool checked = true;
};
// Checks the declaration of drain() if the transport has attach() or drain(), and so appears to be
// pollable. If drain() were declared wrongly, the node would not call it. The node would instead
// wait for the transport to post messages to it, and would never receive any.
template <class T>
constexpr bool check_transport_drain() noexcept {
    if constexpr (need::transport_attach<T> || lax::drain<T>) return diagnose_drain<T>::checked;
    return true;
}
template <class T>
struct diagnose_transport {
    RAFTKIT_SAY(need::transport_open<T>,
                "Transport lacks `result<void> open(const identity&, completion_port)`");
    RAFTKIT_SAY_BOTH(lax::send<T>, need::transport_send<T>, "Transport",
                     "void send(const envelope&)", "noexcept");
    RAFTKIT_SAY_BOTH(lax::send_bulk<T>, need::transport_bulk<T>, "Transport",
                     "void send(const bulk_envelope&)", "noexcept");
    RAFTKIT_SAY_BOTH(lax::members<T>, need::transport_members<T>, "Transport",
                     "void members(const configuration&)", "noexcept");
    RAFTKIT_SAY_BOTH(lax::close<T>, need::transport_close<T>, "Transport", "void close()",
                     "noexcept");
    RAFTKIT_SAY(std::is_move_constructible_v<T>,
                "Transport is not movable, but a node takes it by value; hold its immovable "
                "members in a std::unique_ptr");
    static_assert(check_transport_drain<T>());
    static_assert(check_near_misses<T>(optional_in_transport::all{}));
    static constexpr bool checked = true;
};
template <class T>
struct diagnose_pollable_transport {
    static_assert(diagnose_transport<T>::checked);
    RAFTKIT_SAY(need::transport_attach<T>,
                "a pollable Transport lacks `result<void> attach(poller&)`");
    static constexpr bool checked = true;
};

}  // namespace detail

RAFTKIT_NAMESPACE_END
