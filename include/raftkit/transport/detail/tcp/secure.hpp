#pragma once
// Streams that secure: the handshake before the hellos, what is told when it fails, and the links
// that are plain while a cluster moves from one to the other.
//
//   dial ─▶ securing ─▶ greeting ─▶ open           (mode::both)
//              └ fails ─▶ dial plain ─▶ open ─ a while ─▶ trial beside it ─▶ open: takes over

#include <raftkit/transport/detail/tcp/state.hpp>

RAFTKIT_NAMESPACE_BEGIN
namespace detail {

// To take one and to push another out is work, too. Without time they wait in the system's queue,
// so those who are in get their steps before they are the oldest; but those can't keep all out.
template <class Stream>
void tcp_state<Stream>::accept_stranger() noexcept {
    const instant now = monotonic_now();
    if (!strangers_time_.has_some(now) && steps_since_accept_ < steps_an_accept_max)
        return look_away_until(strangers_time_.again());
    steps_since_accept_ = 0;
    const duration before = thread_time();
    if (tcp_connection* const made = accept_one()) begin_securing(*made);
    strangers_time_.spend(now, thread_time() - before);
}

template <class Stream>
void tcp_state<Stream>::begin_securing(tcp_connection& which) noexcept {
    which.phase = connection_phase::securing;
    which.stream.begin(setup_, self_, which.peer);
    if (which.dialled()) return secure_step(which);
    which.caller = remote_host(which.socket());
}

// A server signs before it has seen a certificate, so strangers can make it work. What this node
// dials itself never waits for them.
template <class Stream>
void tcp_state<Stream>::securing_ready(tcp_connection& which) noexcept {
    if (which.dialled()) return secure_step(which);
    if (!stranger_step(which)) which.pause(), rearm();
}

// False: strangers have used up their share of the loop's time, and no step was made.
template <class Stream>
bool tcp_state<Stream>::stranger_step(tcp_connection& which) noexcept {
    const instant now = monotonic_now();
    if (!strangers_time_.has_some(now)) return false;
    const duration before = thread_time();
    ++steps_since_accept_;
    secure_step(which);
    strangers_time_.spend(now, thread_time() - before);
    return true;
}

// In turn, or one that never stops sending would have all of the time.
template <class Stream>
void tcp_state<Stream>::resume_strangers() noexcept {
    for (std::size_t left = connections_.size(); left > 0; --left, ++next_resumed_) {
        next_resumed_ %= connections_.size();
        tcp_connection& each = *connections_[next_resumed_];
        if (!each.is_closed() && each.is_paused() && !stranger_step(each)) return;
    }
}

template <class Stream>
void tcp_state<Stream>::secure_step(tcp_connection& which) noexcept {
    const result<void> done = which.secure();
    if (!done && done.why().code == errc::busy) return;
    if (!done) return hung_up(which);
    which.phase = connection_phase::greeting;
    if (which.dialled()) greet(which, which.peer);
    mark_readable(which);  // a hello may have come with the end of the handshake
}

template <class Stream>
void tcp_state<Stream>::tell_failure(const tcp_connection& which, node_id who) noexcept {
    const std::optional<tcp_streams::failure> failed = which.stream.failure();
    if (!failed) return;
    ++counters_.refused;
    const std::string address = who ? address_of(who, which) : which.caller;
    const std::string name = who ? "node " + std::to_string(who.value) : "an unidentified peer";
    explained_.push_back({{who, refusal_reason::certificate, failed->by_peer,
                           about_peer(errc::foreign, failed->place, who, address)},
                          name + (address.empty() ? "" : " at " + address) +
                              (failed->by_peer ? " rejected this node: " : " was rejected: ") +
                              failed->text});
}

// What was trusted when it opened may not be any more.
template <class Stream>
void tcp_state<Stream>::judge_again() noexcept {
    for (const auto& each : connections_) {
        if (!each->is_closed() && !each->stream.still_trusted()) end(*each);
    }
    for (auto& [id, peer] : peers_) {  // the new files may mend a link: try at once
        for (tcp_link* link : {&peer.control, &peer.bulk}) link->trial_at = link->retry_at = {};
    }
}

// The bulk lane is plain if the control lane had to be. A name may have addresses that lead
// nowhere: `plain_next` lasts until one has answered.
template <class Stream>
bool tcp_state<Stream>::dials_plain(tcp_peer& peer, wire_lane lane) noexcept {
    if (setup_.mode() != tcp_streams::mode::both) return setup_.mode() == tcp_streams::mode::plain;
    tcp_link& link = peer.link(lane);
    link.trial_at = monotonic_now() + setup_.secure_again();
    const bool follows = lane == wire_lane::bulk && is_plain(peer.control);
    return link.plain_next || follows;
}

template <class Stream>
bool tcp_state<Stream>::is_plain(const tcp_link& link) const noexcept {
    return link.dialled != nullptr && link.dialled->is_open() && !link.dialled->stream.secured();
}

template <class Stream>
instant tcp_state<Stream>::trial_due(const tcp_link& link) const noexcept {
    const bool wanted = setup_.mode() == tcp_streams::mode::both && link.trial == nullptr;
    return wanted && is_plain(link) ? link.trial_at : never;
}

template <class Stream>
void tcp_state<Stream>::try_securing(tcp_link& link, instant now) noexcept {
    link.trial_at = now + setup_.secure_again();
    const auto there = remote_address(link.dialled->socket());
    auto socket = there ? connect_tcp(*there) : result<tcp_socket>(there.why());
    link.trial = socket ? adopt(*std::move(socket), true) : nullptr;
    if (link.trial == nullptr) return;
    ++counters_.dials;
    link.trial->peer = link.dialled->peer;
    link.trial->lane = link.dialled->lane;
    link.trial->called = link.dialled->called;
}

// Before it is closed. A wrong certificate must not cut a cluster that is on its way from plain.
template <class Stream>
void tcp_state<Stream>::end_secured(tcp_connection& which, tcp_link& link) noexcept {
    if (link.trial == &which) link.trial = nullptr;
    if (link.dialled != &which) return;
    if (link.trial != nullptr) return void(link.dialled = std::exchange(link.trial, nullptr));
    const bool shook =
        which.phase == connection_phase::securing || which.phase == connection_phase::greeting;
    if (setup_.mode() != tcp_streams::mode::both || !shook || which.plain) return;
    link.dialled = nullptr;
    link.plain_next = true;
    link.retry_at = {};
}

}  // namespace detail
RAFTKIT_NAMESPACE_END
