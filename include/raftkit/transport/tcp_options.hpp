#pragma once
// What a tcp_transport is told at its start, and what it tells about peers that it does not talk
// to.

#include <memory>
#include <string>
#include <utility>
#include <vector>

#include <raftkit/base/detail/errors/options.hpp>
#include <raftkit/base/instant.hpp>
#include <raftkit/base/result.hpp>
#include <raftkit/core/types.hpp>
#include <raftkit/transport/refusal.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace detail {
struct connector;
}
namespace tcp_streams {
/// Refers to a custom network. byte_stream::adapter() in transport/byte_stream.hpp creates one.
using network_handle = std::shared_ptr<detail::connector>;
}  // namespace tcp_streams

struct tcp_options {
    std::string listen;  // "host:port"; empty: the own entry of `addresses`, or no port at all
    std::vector<std::pair<node_id, std::string>> addresses;  // win over the configuration's
    duration reconnect_min = milliseconds(50), reconnect_max = seconds(3);
    u64 buffer_bytes_max = 16u << 20;  // unsent, a peer: half of it for each lane; beyond: dropped
    u32 message_bytes_max = 1u << 20;  // as the node's: the largest batch that a peer may send
    u32 command_bytes_max = 4u << 20;  // as the node's: one record may be larger than a batch
    duration greeting_max = seconds(5);  // a connection without its hello is closed after this
    u32 silence_seconds_max =
        10;        // a peer whose kernel acknowledges nothing is given up after this
    u64 seed = 0;  // of the jitter; 0: from the system
    // Numeric hosts of a name, the preferred one first; null: the system's resolver. Called on
    // other threads, at each attempt.
    std::vector<std::string> (*resolve)(const std::string& name) = nullptr;
    /// If set, this network replaces TCP, and addresses may have any form that it accepts.
    tcp_streams::network_handle network{};

    // invalid_option; `where` names it. Never clamps.
    result<void> validate() const noexcept {
        if (reconnect_min <= duration{} || reconnect_min > reconnect_max)
            return detail::option_errors.tcp_reconnect_min.with(reconnect_min, reconnect_max);
        if (message_bytes_max < 4096 || message_bytes_max > (64u << 20))
            return detail::option_errors.tcp_message_bytes_max.with(message_bytes_max);
        if (command_bytes_max > (64u << 20))
            return detail::option_errors.tcp_command_bytes_max.with(command_bytes_max);
        if (buffer_bytes_max < 2 * u64{body_bytes_max()})
            return detail::option_errors.tcp_buffer_bytes_max.with(
                buffer_bytes_max, message_bytes_max, command_bytes_max);
        if (greeting_max <= duration{})
            return detail::option_errors.tcp_greeting_max.with(greeting_max);
        if (silence_seconds_max == 0)
            return detail::option_errors.tcp_silence_seconds_max.with(silence_seconds_max);
        return {};
    }
    // The most that one frame may ask a receiver to reserve. The slack holds headers, and manifests
    // beside a batch.
    u32 body_bytes_max() const noexcept {
        constexpr u32 slack = 128u << 10;
        return (message_bytes_max > command_bytes_max ? message_bytes_max : command_bytes_max) +
               slack;
    }
};

// A connection that ended at its hello, or because of garbage. by_peer: they refused us, or hang up
// on what we send.
struct peer_refused {
    node_id peer;
    refusal_reason reason{};
    bool by_peer = false;
    error why{};            // for people, with the address: to_string(why)
    u64 cluster = 0;        // the peer's, where that is the reason
    u64 answered_as = 0;    // the incarnation that we refused, if we had dialled it at its address
    const char* text = "";  // says more than `why`, if it is not empty; valid during the call
    /// The peer's history id and its evidence for a rejection, in an internal encoding, or 0.
    u64 peer_details = 0;
    bool garbage() const noexcept { return reason == refusal_reason::garbage; }
};

namespace detail {
// A peer that has been out of reach for a while, and why the last attempt failed.
struct peer_unreached {
    node_id peer;
    error why;
};
}  // namespace detail

namespace tcp_streams {
struct no_setup {};  // of a stream that needs none
}  // namespace tcp_streams

struct tcp_counters {
    u64 frames_sent = 0, frames_received = 0;
    u64 frames_dropped = 0;  // no connection, or its buffer full
    u64 dials = 0, accepted = 0;
    u64 refused = 0;        // hellos
    u64 garbage = 0;        // connections closed for what they sent
    u64 accept_paused = 0;  // times that descriptors ran out
};

RAFTKIT_NAMESPACE_END
