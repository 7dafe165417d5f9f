#pragma once
// open() with a stream layer, such as TLS, between the node and its sockets:
//
//   auto node = tcp_streams::open<words>(options, tls::peers(keys, "node-{id}.orders"));
//
// The calling translation unit compiles the whole node, even in precompiled mode.

#include <utility>

#include <raftkit/impl/host.hpp>
#include <raftkit/node/typed.hpp>
#include <raftkit/open.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace tcp_streams {

/// Starts a node as raftkit::open() does, but its connections to other nodes pass through the
/// stream layer that `setup` configures. For TLS, `setup` is a tls::peers object.
///
/// May be called on any thread, and blocks while it reads the log's files. Fails as raftkit::open()
/// does, or with `invalid_option` if `setup` is invalid.
template <class Machine, class Policies = default_policies, class Setup>
result<replicated<Machine>> open(open_options options, Setup setup, Machine machine = {},
                                 Policies policies = {}) {
    const result<detail::host_base*> host =
        detail::open_typed<basic_tcp_transport<typename Setup::stream_type>>(options, machine,
                                                                             policies, setup);
    if (!host) return host.why();
    return replicated<Machine>(**host);
}

/// Starts a node over a stream layer, with the options and policies that open_options::with()
/// returned.
template <class Machine, class Policies, class Setup>
result<replicated<Machine>> open(detail::options_with<Policies> chosen, Setup setup,
                                 Machine machine = {}) {
    return tcp_streams::open<Machine, Policies>(std::move(chosen.options), std::move(setup),
                                                std::move(machine), std::move(chosen.policies));
}

}  // namespace tcp_streams

RAFTKIT_NAMESPACE_END
