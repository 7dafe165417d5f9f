#pragma once
// open() with a stream between the nodes and their sockets, such as TLS:
//
//   auto node = tcp_streams::open<words>(options, tls::peers(keys, "node-{id}.orders"));
//
// Its node is compiled in the unit that calls this, also in a program with a compiled part.

#include <utility>

#include <raftkit/impl/host.hpp>
#include <raftkit/node/typed.hpp>
#include <raftkit/open.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace tcp_streams {

template <class Machine, class Policies = default_policies, class Setup>
result<replicated<Machine>> open(open_options options, Setup setup, Machine machine = {},
                                 Policies policies = {}) {
    const result<detail::host_base*> host =
        detail::open_typed<basic_tcp_transport<typename Setup::stream_type>>(options, machine,
                                                                             policies, setup);
    if (!host) return host.why();
    return replicated<Machine>(**host);
}

// Takes what open_options::with() returns.
template <class Machine, class Policies, class Setup>
result<replicated<Machine>> open(detail::options_with<Policies> chosen, Setup setup,
                                 Machine machine = {}) {
    return tcp_streams::open<Machine, Policies>(std::move(chosen.options), std::move(setup),
                                                std::move(machine), std::move(chosen.policies));
}

}  // namespace tcp_streams

RAFTKIT_NAMESPACE_END
