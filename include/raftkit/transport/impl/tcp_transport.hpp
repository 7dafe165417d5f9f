#pragma once
// The bodies of tcp_transport, which passes on to the state that the poller points at.

#include <memory>
#include <utility>

#include <raftkit/port/mailbox.hpp>
#include <raftkit/transport/tcp/state.hpp>
#include <raftkit/transport/tcp_transport.hpp>

RAFTKIT_NAMESPACE_BEGIN

template <class Sink>
void tcp_transport::drain(Sink& sink) noexcept {
    state_->drain(sink);
}

#if RAFTKIT_BODIES

RAFTKIT_INLINE tcp_transport::tcp_transport(tcp_options options)
    : state_(new detail::tcp_state(std::move(options))) {}
RAFTKIT_INLINE tcp_transport::tcp_transport(tcp_transport&&) noexcept = default;
RAFTKIT_INLINE tcp_transport& tcp_transport::operator=(tcp_transport&&) noexcept = default;
RAFTKIT_INLINE tcp_transport::~tcp_transport() = default;

RAFTKIT_INLINE result<void> tcp_transport::attach(poller& loop) noexcept {
    return state_->attach(loop);
}
RAFTKIT_INLINE result<void> tcp_transport::open(const identity& who, completion_port) noexcept {
    return state_->open(who);
}
RAFTKIT_INLINE void tcp_transport::close() noexcept {
    if (state_) state_->close();
}

RAFTKIT_INLINE void tcp_transport::send(const envelope& mail) noexcept {
    state_->send(mail, mail.peer);
}
RAFTKIT_INLINE void tcp_transport::send(const bulk_envelope& mail) noexcept {
    state_->send(mail, mail.peer);
}
RAFTKIT_INLINE void tcp_transport::announce_program(const core::about& self) noexcept {
    state_->announce_program(self);
}
RAFTKIT_INLINE void tcp_transport::send_note(const core::note_envelope& mail) noexcept {
    state_->send_note(mail);
}
RAFTKIT_INLINE void tcp_transport::flush() noexcept { state_->flush(); }

RAFTKIT_INLINE void tcp_transport::members(const configuration& now) noexcept {
    state_->members(now);
}
RAFTKIT_INLINE void tcp_transport::pin_address(node_id peer, const std::string& address) {
    state_->pin_address(peer, address);
}
RAFTKIT_INLINE void tcp_transport::know(node_id peer, u64 incarnation) noexcept {
    state_->know(peer, incarnation);
}
RAFTKIT_INLINE void tcp_transport::begin_again(u64 incarnation) noexcept {
    state_->begin_again(incarnation);
}
RAFTKIT_INLINE void tcp_transport::distrust(node_id peer) noexcept { state_->distrust(peer); }

RAFTKIT_INLINE const tcp_counters& tcp_transport::counters() const noexcept {
    return state_->counters();
}
RAFTKIT_INLINE const std::string& tcp_transport::listening_at() const noexcept {
    return state_->listening_at();
}

#endif

RAFTKIT_NAMESPACE_END
