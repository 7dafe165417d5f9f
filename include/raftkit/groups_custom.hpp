#pragma once
// Hosts and groups with custom components:
//
//   auto first = open_host(options.with(tls::peers(keys, "host-{id}.orders")));
//   auto second = open_host(options.with(my_storage()));
//   auto group = host->open<word_set>(group_options(17).with(incremental_snapshots{}));
//
// In precompiled mode, only a group with no_snapshots compiles its whole node.

#include <memory>
#include <type_traits>
#include <utility>

#include <raftkit/groups.hpp>
#include <raftkit/node/hosting/components.hpp>
#include <raftkit/open_custom.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace detail {

template <class Components>
struct host_options_with {
    host_options options;
    Components components;
};

}  // namespace detail

/// Starts a host as open_host(options) does, with the arguments of host_options::with().
///
/// A Storage keeps the logs of all groups, and must not be open. The host cannot salvage it if it
/// is corrupt. The snapshots are still stored in the data directory. A TLS setup authenticates
/// hosts, and each host is trusted for all groups. An invalid setup fails with `invalid_option`.
template <class Components>
result<group_host> open_host(detail::host_options_with<Components> chosen) {
    const host_options& options = chosen.options;
    Components& custom = chosen.components;
    detail::owned<hosting::shared_log> log;
    if constexpr (!std::is_same_v<decltype(custom.storage), detail::default_component>)
        log = hosting::make_log(options, std::move(custom.storage));
    detail::owned<hosting::router> router;
    if constexpr (!std::is_same_v<decltype(custom.network), detail::default_component>)
        router = hosting::make_router_over(options, std::move(custom.network));
    return detail::start_host(
        std::make_shared<drive::shared_loop>(options, std::move(log), std::move(router)));
}

namespace detail {
using raftkit::open_host;  // replica_set finds the overload above by argument-dependent lookup.
}  // namespace detail

/// Calls open_host(options.with(log)).
template <storage Storage>
result<group_host> open_host(const host_options& options, Storage log) {
    return raftkit::open_host(options.with(std::move(log)));
}

namespace tcp_streams {

/// Equivalent to raftkit::open_host(options.with(setup)).
template <class Setup>
result<group_host> open_host(const host_options& options, Setup setup) {
    using components =
        detail::open_components<detail::default_component, detail::default_component, Setup>;
    return raftkit::open_host(
        detail::host_options_with<components>{options, {{}, {}, std::move(setup)}});
}

/// Equivalent to raftkit::open_host(options.with(setup, log)).
template <class Setup, storage Storage>
result<group_host> open_host(const host_options& options, Setup setup, Storage log) {
    using components = detail::open_components<Storage, detail::default_component, Setup>;
    return raftkit::open_host(
        detail::host_options_with<components>{options, {std::move(log), {}, std::move(setup)}});
}

}  // namespace tcp_streams

RAFTKIT_NAMESPACE_END
