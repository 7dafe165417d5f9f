#pragma once
// Derives the options of a host's log and router from host_options, and builds those components
// around a custom Storage or Stream.

#include <algorithm>
#include <utility>

#include <raftkit/base/detail/owned.hpp>
#include <raftkit/node/detail/startup/node_setup.hpp>
#include <raftkit/node/hosting/options.hpp>
#include <raftkit/storage/shared/log.hpp>
#include <raftkit/transport/shared/router.hpp>
#include <raftkit/transport/shared/tcp_host_link.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace hosting {

/// Returns the options of the write-ahead log inside the host's log.
inline wal_options wal_options_of(const host_options& options) {
    wal_options merged = detail::derive_wal_options(options);
    merged.sync_inline_max = {};  // A sync on the event loop would stall every group.
    return merged;
}

/// Returns the limits of the host's log.
inline shared_log_options log_options_of(const host_options& options) noexcept {
    shared_log_options limits;
    limits.live_bytes_max = options.live_log_bytes_max;
    limits.reclaim_bytes_min = std::min(limits.reclaim_bytes_min, options.live_log_bytes_max);
    return limits;
}

/// Returns the options of the TCP transport that carries the host's connections.
inline tcp_options tcp_options_of(const host_options& options) {
    // Each of the two lanes needs space for the largest frame, behind the bytes that flow control
    // lets the groups queue. Groups that have not used their turn may queue as much again.
    const u64 queued = u64{router_options{}.unsent_bytes_max} + options.node.inflight_bytes_max;
    return detail::derive_tcp_options(options, {.frames = 4, .queued_bytes = queued});
}

/// Returns the options of the host's router.
inline router_options router_options_of(const host_options& options) noexcept {
    router_options settings;
    settings.heartbeat_interval = options.node.heartbeat_interval;
    settings.batches_heartbeats = options.batches_heartbeats;
    return settings;
}

/// Returns a log for drive::shared_loop that keeps all groups in `inner`, which must not be open.
template <storage Storage>
detail::owned<shared_log> make_log(const host_options& options, Storage inner) {
    return detail::make_owned<shared_log>(std::move(inner), log_options_of(options));
}

/// Returns a router for drive::shared_loop. `transport` is a basic_tcp_transport with any Stream,
/// and must have been constructed from tcp_options_of(options).
template <class Transport>
detail::owned<router> make_router(const host_options& options, Transport transport) {
    return detail::make_owned<router>(tcp_host_link(std::move(transport)),
                                      router_options_of(options));
}

/// Returns a router for drive::shared_loop whose connections use `setup`, such as a tls::peers.
template <class Setup>
detail::owned<router> make_router_over(const host_options& options, Setup setup) {
    return hosting::make_router(options, detail::select_transport(setup, tcp_options_of(options)));
}

}  // namespace hosting

RAFTKIT_NAMESPACE_END
