#pragma once
// Dialling and accepting connections. This file decides which peers are dialled and when. It
// handles a new connection up to the exchange of hellos, in which both nodes identify themselves.

#include <raftkit/base/detail/owned.hpp>
#include <raftkit/transport/detail/tcp/state.hpp>

RAFTKIT_NAMESPACE_BEGIN
namespace detail {

// A peer that has left the configuration is no longer dialled. Its open connections remain, so that
// it can learn of its removal.
template <class Stream>
bool tcp_state<Stream>::to_be_dialled(node_id id, const tcp_peer& peer) const noexcept {
    return id != self_.self && !peer.address.empty() && (peer.listed || !configured_);
}

// Runs the work that is due: closes connections whose handshake has timed out, resumes accepting
// connections, and dials peers. next_due() must take the deadline of each of these tasks into
// account.
template <class Stream>
void tcp_state<Stream>::tick(instant now) noexcept {
    if (!open_) return;
    for (const auto& each : connections_) {
        if (each->is_closed() || each->give_up > now) continue;
        unanswered(*each);
        end(*each);
    }
    if (accept_again_ <= now) {
        accept_again_ = never;
        (void)loop_->change(listener_, poll_in);
    }
    if constexpr (Stream::secures) resume_strangers();
    for (auto& [id, peer] : peers_) {
        if (!to_be_dialled(id, peer)) continue;
        for (const wire_lane lane : {wire_lane::control, wire_lane::bulk}) {
            tcp_link& link = peer.link(lane);
            if (link.wanted && link.dialled == nullptr && !link.resolving && link.retry_at <= now)
                dial(id, peer, lane, now);
            if constexpr (Stream::secures) {
                if (trial_due(link) <= now) try_securing(link, now);
            }
        }
    }
    if (!draining_) free_ended();
    rearm();
}

template <class Stream>
instant tcp_state<Stream>::next_due() const noexcept {
    if (!open_) return never;
    instant due = accept_again_;
    for (const auto& each : connections_) {
        if (each->is_closed()) continue;
        due = earliest(due, each->give_up);
        if (Stream::secures && each->is_paused()) due = earliest(due, strangers_time_.again());
    }
    for (const auto& [id, peer] : peers_) {
        if (!to_be_dialled(id, peer)) continue;
        for (const tcp_link* link : {&peer.control, &peer.bulk}) {
            if (link->wanted && link->dialled == nullptr && !link->resolving)
                due = earliest(due, link->retry_at);
            if constexpr (Stream::secures) due = earliest(due, trial_due(*link));
        }
    }
    return due;
}

template <class Stream>
void tcp_state<Stream>::dial(node_id id, tcp_peer& peer, wire_lane lane, instant now) noexcept {
    tcp_link& link = peer.link(lane);
    if (!link.untried.empty()) {
        link.retry_at = now + link.delay.last();
        return dial_next(id, peer, lane);
    }
    link.retry_at = now + link.delay.next(options_, random_);
    const auto numeric = parse_address(peer.address);
    if (numeric) {
        link.untried.clear();
        link.untried.push_back(*numeric);
    } else if (numeric.why().code != errc::not_found) {
        return unreached(id, peer, numeric.why());
    } else if (!resolve(id, peer, lane)) {
        return;
    }
    dial_next(id, peer, lane);
}

// Finds the addresses to dial for the peer's host name. Returns true if one is available at once,
// which happens when the bulk lane (the connection for snapshot chunks) can reuse the address of
// the open control connection. Otherwise starts an asynchronous lookup and returns false.
template <class Stream>
bool tcp_state<Stream>::resolve(node_id id, tcp_peer& peer, wire_lane lane) noexcept {
    tcp_link& link = peer.link(lane);
    const tcp_connection* beside = lane == wire_lane::bulk ? peer.control.dialled : nullptr;
    if (beside != nullptr && beside->is_open()) {
        if (const auto there = remote_address(beside->socket())) {
            link.untried.clear();
            link.untried.push_back(*there);
            return true;
        }
    }
    const auto lookup = names_.ask(id.value * 2 + static_cast<u64>(lane), peer.address);
    link.resolving = bool(lookup);
    if (!lookup) unreached(id, peer, lookup.why());
    if (names_found_.fd >= 0 || names_.fd() < 0) return false;
    watch_own(names_found_, names_.fd(), [](watcher& answered, u32) noexcept {
        static_cast<owned_watcher&>(answered).owner->resolved();
    });
    (void)loop_->add(names_found_, poll_in);
    return false;
}

// Handles the completed lookups of host names.
template <class Stream>
void tcp_state<Stream>::resolved() noexcept {
    for (const auto& each : names_.take()) {
        const node_id id{each->key / 2};
        const wire_lane lane = each->key % 2 != 0 ? wire_lane::bulk : wire_lane::control;
        tcp_peer* peer = peers_.find(id);
        if (peer == nullptr || !peer->link(lane).resolving) continue;
        tcp_link& link = peer->link(lane);
        link.resolving = false;
        if (each->address != peer->address) {  // The address changed during the lookup.
            link.retry_at = {};
        } else if (each->why) {
            link.drop_parked();
            unreached(id, *peer, each->why);
        } else if (link.dialled == nullptr && to_be_dialled(id, *peer)) {
            link.untried = std::move(each->found);
            dial_next(id, *peer, lane);
        }
    }
    rearm();
}

// Dials the next untried address of the peer. A host name may resolve to several addresses, some of
// which are unreachable.
template <class Stream>
void tcp_state<Stream>::dial_next(node_id id, tcp_peer& peer, wire_lane lane) noexcept {
    tcp_link& link = peer.link(lane);
    error why;
    while (!link.untried.empty()) {
        const socket_address where = link.untried.front();
        link.untried.erase(link.untried.begin());
        ++counters_.dials;
        auto socket = connect_tcp(where);
        why = socket.why();
        tcp_connection* made = socket ? adopt(*std::move(socket), true) : nullptr;
        if (made == nullptr) continue;
        made->peer = id;
        made->lane = lane;
        if constexpr (Stream::secures) made->plain = dials_plain(peer, lane);
        made->called = peer.address;
        if (!parse_address(peer.address)) made->called += " (" + text_of(where) + ")";
        link.dialled = made;
        return;
    }
    link.drop_parked();
    if (!why) return;
    unreached(id, peer, why);
    if (lane == wire_lane::control) dial_failed(id, peer, why);
}

template <class Stream>
void tcp_state<Stream>::accept_waiting() noexcept {
    if constexpr (Stream::secures) {
        if (setup_.mode() != tcp_streams::mode::plain) return accept_stranger();
    }
    for (int share = 0; share < 16 && accept_one() != nullptr;) ++share;
}

// Accepts one incoming connection. Returns null if none is pending or if it cannot be accepted now.
template <class Stream>
auto tcp_state<Stream>::accept_one() noexcept -> tcp_connection* {
    auto taken = accept_tcp(listener_socket_);
    if (!taken) {  // The usual cause is that the process has run out of descriptors.
        ++counters_.accept_paused;
        look_away_until(monotonic_now() + accept_pause);
    }
    if (!taken || !taken->is_open()) return nullptr;
    ++counters_.accepted;
    end_oldest_stranger();
    return adopt(*std::move(taken), false);
}

// Stops polling the listener until `again`. Otherwise a pending connection that is not accepted
// would wake the event loop continuously.
template <class Stream>
void tcp_state<Stream>::look_away_until(instant again) noexcept {
    accept_again_ = again;
    (void)loop_->change(listener_, 0);
    rearm();
}

template <class Stream>
auto tcp_state<Stream>::adopt(tcp_socket socket, bool dialled) noexcept -> tcp_connection* {
    (void)set_nodelay(socket);
    (void)set_silence_limit(socket, options_.silence_seconds_max);
    auto made = make_owned<tcp_connection>(*loop_, blocks_, std::move(socket), dialled);
    made->owner = this;
    made->ready = [](watcher& which, u32 events) noexcept {
        auto& connection = static_cast<tcp_connection&>(which);
        static_cast<tcp_state*>(connection.owner)->connection_ready(connection, events);
    };
    made->give_up = monotonic_now() + options_.greeting_max;
    if (!made->watch()) return nullptr;
    connections_.push_back(std::move(made));
    rearm();
    return connections_.back().get();
}

template <class Stream>
void tcp_state<Stream>::connection_ready(tcp_connection& which, u32 events) noexcept {
    if (which.phase == connection_phase::connecting) {
        connected(which);
    } else if (which.phase == connection_phase::securing) {
        if constexpr (Stream::secures) securing_ready(which);
    } else {
        if ((events & poll_out) != 0 && !which.flush()) hung_up(which);
        if ((events & (poll_in | poll_error)) != 0) mark_readable(which);
    }
    if (!draining_) free_ended();
}

template <class Stream>
void tcp_state<Stream>::connected(tcp_connection& which) noexcept {
    if (const auto outcome = connect_outcome(which.socket()); !outcome) {
        if (tcp_peer* peer = peers_.find(which.peer)) {
            unreached(which.peer, *peer, about(outcome.why(), address_of(which.peer, which)));
            if (which.lane == wire_lane::control) dial_failed(which.peer, *peer, outcome.why());
        }
        return end(which);
    }
    if constexpr (Stream::secures) {
        if (!which.plain) return begin_securing(which);
        if (tcp_peer* peer = peers_.find(which.peer)) peer->link(which.lane).plain_next = false;
    }
    which.phase = connection_phase::greeting;
    greet(which, which.peer);
}

// Records that a dialled connection failed before it opened: the attempt timed out, or the peer
// sent invalid data or closed the connection. Does nothing for any other connection.
template <class Stream>
void tcp_state<Stream>::unanswered(const tcp_connection& which) noexcept {
    tcp_peer* peer = which.dialled() && !which.is_open() ? peers_.find(which.peer) : nullptr;
    if (peer == nullptr) return;
    if constexpr (Stream::secures) {
        if (which.stream.failure()) return;  // tell_failure() reports a more specific error.
    }
    const bool connected =
        which.phase == connection_phase::greeting || which.phase == connection_phase::securing;
    unreached(which.peer, *peer,
              connected
                  ? about_peer(errc::foreign, transport_errors.no_hello, which.peer,
                               address_of(which.peer, which))
                  : about({errc::io, ETIMEDOUT, io_errors.connect}, address_of(which.peer, which)));
}

// Records a failed attempt to reach a peer. Nodes rarely start at the same moment, so a failure is
// reported only after it has lasted for `reconnect_max`, and then once per `unreached_again`.
template <class Stream>
void tcp_state<Stream>::unreached(node_id id, tcp_peer& peer, error why) noexcept {
    if (peer.reachable) return;
    const instant now = monotonic_now();
    if (peer.unreached_since == never) peer.unreached_since = now;
    const bool lasts = now - peer.unreached_since >= options_.reconnect_max;
    const bool reported =
        peer.unreached_reported != never && now - peer.unreached_reported < unreached_again;
    if (!lasts || reported) return;
    peer.unreached_reported = now;
    unreached_.push_back({id, why});
}

template <class Stream>
void tcp_state<Stream>::mark_readable(tcp_connection& which) noexcept {
    if (which.readable || which.is_closed()) return;
    which.readable = true;
    readable_.push_back(&which);
}

}  // namespace detail
RAFTKIT_NAMESPACE_END
