#pragma once
// The member functions of the TCP transport, which forward to `detail::tcp_state`.

#include <memory>
#include <utility>

#include <raftkit/port/mailbox.hpp>
#include <raftkit/transport/detail/tcp/state.hpp>
#include <raftkit/transport/tcp_transport.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace tcp_streams {

template <class Stream, class Setup>
basic_tcp_transport<Stream, Setup>::basic_tcp_transport(tcp_options options, Setup setup)
    : state_(new detail::tcp_state<Stream>(std::move(options), std::move(setup))) {}
template <class Stream, class Setup>
basic_tcp_transport<Stream, Setup>::basic_tcp_transport(basic_tcp_transport&&) noexcept = default;
template <class Stream, class Setup>
basic_tcp_transport<Stream, Setup>& basic_tcp_transport<Stream, Setup>::operator=(
    basic_tcp_transport&&) noexcept = default;
template <class Stream, class Setup>
basic_tcp_transport<Stream, Setup>::~basic_tcp_transport() = default;

template <class Stream, class Setup>
template <class Sink>
void basic_tcp_transport<Stream, Setup>::drain(Sink& sink) noexcept {
    state_->drain(sink);
}

template <class Stream, class Setup>
result<void> basic_tcp_transport<Stream, Setup>::attach(poller& loop) noexcept {
    return state_->attach(loop);
}
template <class Stream, class Setup>
result<void> basic_tcp_transport<Stream, Setup>::open(const identity& who,
                                                      completion_port) noexcept {
    return state_->open(who);
}
template <class Stream, class Setup>
void basic_tcp_transport<Stream, Setup>::close() noexcept {
    if (state_) state_->close();
}

template <class Stream, class Setup>
void basic_tcp_transport<Stream, Setup>::send(const envelope& mail) noexcept {
    state_->send(mail, mail.peer);
}
template <class Stream, class Setup>
void basic_tcp_transport<Stream, Setup>::send(const bulk_envelope& mail) noexcept {
    state_->send(mail, mail.peer);
}
template <class Stream, class Setup>
void basic_tcp_transport<Stream, Setup>::announce_program(const core::about& self) noexcept {
    state_->announce_program(self);
}
template <class Stream, class Setup>
void basic_tcp_transport<Stream, Setup>::send_note(const core::note_envelope& mail) noexcept {
    state_->send_note(mail);
}
template <class Stream, class Setup>
result<void> basic_tcp_transport<Stream, Setup>::announce_metadata(std::string_view metadata) {
    return state_->announce_metadata(metadata);
}
template <class Stream, class Setup>
std::string basic_tcp_transport<Stream, Setup>::metadata_of(node_id peer) const {
    return state_->metadata_of(peer);
}
template <class Stream, class Setup>
void basic_tcp_transport<Stream, Setup>::flush() noexcept {
    state_->flush();
}

template <class Stream, class Setup>
void basic_tcp_transport<Stream, Setup>::members(const configuration& now) noexcept {
    state_->members(now);
}
template <class Stream, class Setup>
void basic_tcp_transport<Stream, Setup>::pin_address(node_id peer, const std::string& address) {
    state_->pin_address(peer, address);
}
template <class Stream, class Setup>
void basic_tcp_transport<Stream, Setup>::know(node_id peer, u64 incarnation) noexcept {
    state_->know(peer, incarnation);
}
template <class Stream, class Setup>
void basic_tcp_transport<Stream, Setup>::begin_again(u64 incarnation) noexcept {
    state_->begin_again(incarnation);
}
template <class Stream, class Setup>
void basic_tcp_transport<Stream, Setup>::use_evidence(detail::directory_evidence& shared) noexcept {
    state_->use_evidence(shared);
}
template <class Stream, class Setup>
void basic_tcp_transport<Stream, Setup>::distrust(node_id peer) noexcept {
    state_->distrust(peer);
}

template <class Stream, class Setup>
const tcp_counters& basic_tcp_transport<Stream, Setup>::counters() const noexcept {
    return state_->counters();
}
template <class Stream, class Setup>
const std::string& basic_tcp_transport<Stream, Setup>::listening_at() const noexcept {
    return state_->listening_at();
}
template <class Stream, class Setup>
Setup& basic_tcp_transport<Stream, Setup>::setup() noexcept {
    return state_->setup();
}
template <class Stream, class Setup>
template <class Look>
void basic_tcp_transport<Stream, Setup>::each_stream(Look look) const {
    state_->each_stream(look);
}

#if defined(RAFTKIT_IMPL)
template class basic_tcp_transport<plain_stream, no_setup>;
#endif

}  // namespace tcp_streams

RAFTKIT_NAMESPACE_END
