#pragma once
// The Transport of one hosted group. It is a handle into the host's router (router.hpp), which
// shares its connections between all groups.

#include <utility>

#include <raftkit/base/detail/dispatch.hpp>
#include <raftkit/base/detail/owned.hpp>
#include <raftkit/core/detail/directory_evidence.hpp>
#include <raftkit/port/completion_port.hpp>
#include <raftkit/transport/detail/router/group_input.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace detail {

class router_state;
struct routed_group;

}  // namespace detail

namespace hosting {

/// The Transport of one group, as returned by router::transport_of().
///
/// Until router::adopt() has been called for the group, one thread of any kind may use the handle,
/// and messages are dropped. From then until close(), only the host's event loop may use it. A
/// closed handle may be destroyed on any thread, even after its router.
class group_transport {
public:
    group_transport(group_transport&& other) noexcept;
    group_transport& operator=(group_transport&& other) noexcept;
    ~group_transport();

    /// Reserves the group. `who.group` must be the id that was passed to transport_of(). `port` is
    /// woken whenever drain() has work. Fails with `busy` if another handle has the group open, and
    /// with `stopped` if the router is closed.
    result<void> open(const identity& who, completion_port port) noexcept;
    /// Releases the group, discards its queued messages, and notifies its peers. Idempotent.
    void close() noexcept;

    /// Queues a message until the router's next flush, or drops it if the peer's host is not
    /// connected or its queue is full. Log entries are not copied.
    void send(const envelope& mail) noexcept;
    /// Sends a snapshot chunk or a request for chunks, with the same guarantees as a Raft message.
    void send(const bulk_envelope& mail) noexcept;
    /// Sends an extension message, with the same guarantees as a Raft message.
    void send_note(const core::note_envelope& mail) noexcept;
    /// Forwarded commands and replies may be as large as a log entry.
    static constexpr bool carries_large_notes = true;
    /// Announces the node's capabilities to its current and future peers.
    void announce_program(const core::about& self) noexcept;

    /// Sets the group's peers, and adds their addresses to those that the host dials.
    void members(const configuration& now) noexcept;
    /// Sets the data directory that the messages of `peer` must come from. 0 accepts any directory.
    void know(node_id peer, u64 incarnation) noexcept;
    /// Changes the incarnation that this node's messages carry.
    void begin_again(u64 incarnation) noexcept;
    /// Borrows the node's record of data directories until close(). Only the node calls this.
    void use_evidence(raftkit::detail::directory_evidence& shared) noexcept;
    /// Reports through drain() that `peer` sent corrupt entries. The connection stays open, because
    /// other groups use it and its framing is intact.
    void distrust(node_id peer) noexcept;

    /// Returns true if the host of `peer` is connected and has this group open.
    bool reaches(node_id peer) const noexcept;
    /// Returns true if the router sends the heartbeats of idle leaders.
    bool allows_idle() const noexcept;
    /// Sets the state by which the router sends and answers this group's batched heartbeats.
    void report(const core::heartbeat_state& state) noexcept;

    /// Passes the queued messages and events to `sink`, and skips those that it does not accept.
    /// `core::peer_heard` and `core::peer_congested` come first, and the rest in order of arrival.
    /// The bytes that a message borrows are valid during the call.
    template <class Sink>
    void drain(Sink& sink) noexcept;

private:
    friend class router;
    group_transport(detail::router_state& router, u64 group);

    // Moves the next input into `next`. `is_first` marks the first call of each drain().
    bool take_input(bool is_first, detail::group_input& next) noexcept;

    detail::owned<detail::routed_group> group_;
};

template <class Sink>
void group_transport::drain(Sink& sink) noexcept {
    const detail::overloaded deliver{
        [&](const core::note_envelope& mail) {
            if constexpr (core::note_sink<Sink>) sink.take_note(mail);
        },
        [&](const detail::peer_exited& exit) {
            if constexpr (core::note_sink<Sink>) sink.process_ended(exit.peer, exit.process);
        },
        [&](const detail::peer_backlogged& backlog) {
            if constexpr (requires { sink.message_arriving(backlog.peer, backlog.bytes); })
                sink.message_arriving(backlog.peer, backlog.bytes);
        },
        [&](const auto& other) {
            if constexpr (requires { sink(other); }) sink(other);
        }};
    detail::group_input next;
    for (bool is_first = true; take_input(is_first, next); is_first = false)
        detail::dispatch(std::as_const(next.what), deliver);
}

}  // namespace hosting

RAFTKIT_NAMESPACE_END

#if RAFTKIT_BODIES
#include <raftkit/transport/shared/router.hpp>
#endif
