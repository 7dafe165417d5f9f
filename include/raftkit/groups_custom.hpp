#pragma once
// Hosts and groups with custom components:
//
//   auto first = tcp_streams::open_host(options, tls::peers(keys, "host-{id}.orders"));
//   auto second = open_host(options, my_storage());
//   auto group = host->open<word_set>(group_options(17).with(incremental_snapshots{}));
//
// In precompiled mode, a custom Storage or Stream does not affect how groups are compiled. The
// translation unit that opens a group with a custom SnapshotStore compiles that group's whole node.

#include <memory>
#include <utility>

#include <raftkit/groups.hpp>
#include <raftkit/node/hosting/components.hpp>
#include <raftkit/open_custom.hpp>

RAFTKIT_NAMESPACE_BEGIN

/// Starts a host as open_host(options) does, but keeps the logs of all groups in `log`, which must
/// not be open. The host cannot salvage such a log if it is corrupt. The snapshots are still stored
/// in `options.directory`.
template <storage Storage>
result<group_host> open_host(const host_options& options, Storage log) {
    return detail::start_host(std::make_shared<drive::shared_loop>(
        options, hosting::make_log(options, std::move(log)), detail::owned<hosting::router>()));
}

namespace detail {

template <class Setup>
owned<hosting::router> make_stream_router(const host_options& options, Setup& setup) {
    using transport = tcp_streams::basic_tcp_transport<typename Setup::stream_type>;
    return hosting::make_router(options,
                                transport(hosting::tcp_options_of(options), std::move(setup)));
}

}  // namespace detail

namespace tcp_streams {

/// Starts a host as raftkit::open_host() does, but its connections pass through the stream layer
/// that `setup` configures. For TLS, `setup` is a tls::peers object. The layer authenticates hosts,
/// and each host is trusted for all groups. Also fails with `invalid_option` if `setup` is invalid.
template <class Setup>
result<group_host> open_host(const host_options& options, Setup setup) {
    return detail::start_host(std::make_shared<drive::shared_loop>(
        options, detail::owned<hosting::shared_log>(), detail::make_stream_router(options, setup)));
}

/// Starts a host over a stream layer, and keeps the logs of all groups in `log`.
template <class Setup, storage Storage>
result<group_host> open_host(const host_options& options, Setup setup, Storage log) {
    return detail::start_host(
        std::make_shared<drive::shared_loop>(options, hosting::make_log(options, std::move(log)),
                                             detail::make_stream_router(options, setup)));
}

}  // namespace tcp_streams

RAFTKIT_NAMESPACE_END
