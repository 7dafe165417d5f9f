#pragma once
// An alternative spelling of open(options.with(setup)), where `setup` configures a stream layer
// such as TLS. It includes what a custom stream or Storage needs in precompiled mode.

#include <type_traits>
#include <utility>

#include <raftkit/impl/owned_node.hpp>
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
    detail::open_components<detail::default_component, detail::default_component, Setup> components{
        {}, {}, std::move(setup)};
    return detail::handle_of<Machine>(
        detail::open_single_node(options, machine, policies, components));
}

/// Starts a node over a stream layer, with the options, policies and components that
/// open_options::with() returned.
template <class Machine, class Policies, class Components, class Setup>
result<replicated<Machine>> open(detail::options_with<Policies, Components> chosen, Setup setup,
                                 Machine machine = {}) {
    auto& [log, store, network] = chosen.components;
    static_assert(std::is_same_v<decltype(network), detail::default_component>,
                  "raftkit: with() already has a Transport or a TLS setup; call raftkit::open()");
    detail::open_components<decltype(log), decltype(store), Setup> components{
        std::move(log), std::move(store), std::move(setup)};
    return detail::handle_of<Machine>(
        detail::open_single_node(chosen.options, machine, chosen.policies, components));
}

}  // namespace tcp_streams

RAFTKIT_NAMESPACE_END
