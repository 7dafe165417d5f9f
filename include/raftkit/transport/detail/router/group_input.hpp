#pragma once
// The messages and events that a router queues for a group.

#include <variant>

#include <raftkit/core/idle.hpp>
#include <raftkit/core/note.hpp>
#include <raftkit/port/events.hpp>
#include <raftkit/transport/tcp_options.hpp>

RAFTKIT_NAMESPACE_BEGIN
namespace detail {

// Reports that the node with the process id `process` seems to have exited.
struct peer_exited {
    node_id peer;
    u64 process = 0;
};
// Reports that the heartbeats of `peer` are waiting behind other data, of which `bytes` arrived.
struct peer_backlogged {
    node_id peer;
    u64 bytes = 0;
};

// A message or an event for one group.
struct group_input {
    std::variant<peer_state, envelope, bulk_envelope, core::note_envelope, peer_refused,
                 core::peer_heard, core::peer_congested, peer_exited, peer_backlogged>
        what;
    buffer keep;  // Owns the bytes that a message borrows.
};

}  // namespace detail
RAFTKIT_NAMESPACE_END
