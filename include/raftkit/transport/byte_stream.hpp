#pragma once
// Runs a node or a host over a custom network that only moves bytes:
//
//   auto node = open<counter>(options.with(byte_stream::adapter(my_network{})));
//
// The TCP transport still does the framing, the handshake, the reconnection and TLS.
// docs/reference/concepts.md describes the members of a network.

#include <concepts>
#include <memory>
#include <string>
#include <utility>

#include <raftkit/concepts/needs.hpp>
#include <raftkit/transport/detail/byte_stream/relay.hpp>
#include <raftkit/transport/tcp_options.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace byte_stream {

/// Takes ownership of `network`, and returns an argument for open_options::with() or
/// host_options::with(). Copies of the result share the network, which serves one node or host at a
/// time. May be called on any thread.
template <class Network>
tcp_streams::network_handle adapter(Network network) {
    static_assert(
        requires { requires std::move_constructible<typename Network::connection>; },
        "raftkit: a network needs a movable member type `connection`");
    using connection = typename Network::connection;
    static_assert(
        requires(const std::string& address) {
            { network.listen(address) } -> need::gives<void>;
        }, "raftkit: a network needs `result<void> listen(const std::string& address)`");
    static_assert(
        requires {
            { network.accept() } -> need::gives<connection>;
        }, "raftkit: a network needs `result<connection> accept()`");
    static_assert(
        requires(const std::string& address) {
            { network.dial(address) } -> need::gives<connection>;
        }, "raftkit: a network needs `result<connection> dial(const std::string& address)`");
    static_assert(
        requires {
            { network.close() } noexcept;
        }, "raftkit: a network needs `void close() noexcept`");
    static_assert(
        requires(connection& peer, mutable_byte_span into) {
            { peer.read(into) } -> need::gives<u64>;
        }, "raftkit: a network's connection needs `result<u64> read(mutable_byte_span into)`");
    static_assert(
        requires(connection& peer, byte_span bytes) {
            { peer.write(bytes) } -> need::gives<void>;
        }, "raftkit: a network's connection needs `result<void> write(byte_span bytes)`");
    static_assert(
        requires(connection& peer) {
            { peer.close() } noexcept;
        }, "raftkit: a network's connection needs `void close() noexcept`");
    return std::make_shared<detail::stream_relay<Network>>(std::move(network));
}

}  // namespace byte_stream

RAFTKIT_NAMESPACE_END
