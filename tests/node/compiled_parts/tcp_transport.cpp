// Uses the TCP transport from a translation unit that sees only its declarations.

#include "uses.hpp"

#include <raftkit/concepts/transport.hpp>
#include <raftkit/transport/tcp_transport.hpp>

#include <raftkit/concepts/transport.hpp>
#include <raftkit/io/poller.hpp>

#include <utility>

using namespace raftkit;

static_assert(pollable_transport<tcp_transport>);

bool uses_tcp_transport() {
    tcp_options options;
    options.listen = "127.0.0.1:0";
    tcp_transport made(options);
    tcp_transport peers = std::move(made);
    made = tcp_transport(options);

    poller loop;
    identity who;
    who.cluster = 7;
    who.self = node_id{1};
    if (!loop.open() || !peers.attach(loop) || !peers.open(who, completion_port{})) return false;
    peers.pin_address(node_id{2}, peers.listening_at());
    peers.know(node_id{2}, u64{1} << 16);
    peers.members(configuration{});
    peers.distrust(node_id{2});
    const envelope mail{node_id{3}, 0, vote_reply{}};
    peers.send(mail);
    peers.flush();
    const bool dropped = peers.counters().frames_dropped == 1;
    peers.close();
    return dropped && !peers.listening_at().empty();
}
