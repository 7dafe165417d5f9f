#pragma once
// Sets up a node. open() uses this code in both compilation modes, and so do hosts. A server with
// its own event loop reaches it through server_tools.hpp.
//
//   open_options ──▶ prepare_node() ─────────┬─▶ make_node() ─▶ import_backup() ─▶ event loop
//   group_options ─▶ shared_loop::prepare() ─┘

#include <algorithm>
#include <string>
#include <type_traits>
#include <utility>

#include <raftkit/base/detail/errors/options.hpp>
#include <raftkit/fwd.hpp>
#include <raftkit/node/detail/machines/adapted.hpp>
#include <raftkit/node/detail/startup/with_arguments.hpp>
#include <raftkit/node/open_options.hpp>
#include <raftkit/snapshot/detail/backup.hpp>
#include <raftkit/snapshot/store/file.hpp>
#include <raftkit/storage/wal/wal.hpp>
#include <raftkit/transport/tcp_transport.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace detail {

// `Options` is open_options or host_options.
template <class Options>
wal_options derive_wal_options(const Options& options) {
    wal_options merged = options.storage != nullptr ? *options.storage : wal_options{};
    merged.directory = options.directory;
    return merged;
}

// A connection's buffer must hold `frames` of the largest size, each after `queued_bytes`.
struct buffer_demand {
    u64 frames = 2;
    u64 queued_bytes = 0;
};
// `Options` is open_options or host_options. A buffer size that the application has set is kept.
template <class Options>
tcp_options derive_tcp_options(const Options& options, buffer_demand demand = {}) {
    tcp_options merged = options.transport != nullptr ? *options.transport : tcp_options{};
    merged.listen = options.listen;
    merged.addresses = options.addresses;
    merged.message_bytes_max = options.node.message_bytes_max;
    merged.command_bytes_max = options.node.command_bytes_max;
    const u64 needed = demand.frames * (merged.body_bytes_max() + demand.queued_bytes);
    if (merged.buffer_bytes_max == tcp_options{}.buffer_bytes_max)
        merged.buffer_bytes_max = std::max(merged.buffer_bytes_max, needed);
    return merged;
}

template <class Storage>
auto select_storage([[maybe_unused]] Storage& chosen,
                    [[maybe_unused]] const open_options& options) {
    if constexpr (std::is_same_v<Storage, default_component>) {
        return wal(derive_wal_options(options));
    } else {
        return std::move(chosen);
    }
}

template <class Network>
auto select_transport([[maybe_unused]] Network& chosen, [[maybe_unused]] tcp_options&& tcp) {
    if constexpr (std::is_same_v<Network, default_component>) {
        return tcp_transport(std::move(tcp));
    } else if constexpr (stream_setup<Network>) {
        return tcp_streams::basic_tcp_transport<typename Network::stream_type>(std::move(tcp),
                                                                               std::move(chosen));
    } else {
        return std::move(chosen);
    }
}

template <class Store>
auto select_store([[maybe_unused]] Store& chosen, [[maybe_unused]] file_snapshots&& files) {
    if constexpr (std::is_same_v<Store, default_component>) {
        return std::move(files);
    } else if constexpr (store_wrapper<Store>) {
        return chosen.wrap(std::move(files));
    } else {
        return std::move(chosen);
    }
}

// The counterpart of hosting::group_parts for a node that has its own log and transport.
template <class Storage, class Transport>
struct single_node_parts {
    node_options options;
    Storage log;
    Transport transport;
    file_snapshots snapshots;
};

template <class Storage, class Network>
auto prepare_node(const open_options& options, Storage log, Network network) {
    return single_node_parts<decltype(detail::select_storage(log, options)),
                             decltype(detail::select_transport(network, {}))>{
        options.node, detail::select_storage(log, options),
        detail::select_transport(network, derive_tcp_options(options)),
        file_snapshots(options.directory + "/snap")};
}

// `Parts` is a single_node_parts or hosting::group_parts. `Store` is the argument of with().
template <class Parts, class Machine, class Policies, class Store = default_component>
using node_for = node<decltype(Parts::log), decltype(Parts::transport), adapted_machine<Machine>,
                      open_store<adapted_machine<Machine>,
                                 decltype(detail::select_store(std::declval<Store&>(),
                                                               std::declval<file_snapshots>()))>,
                      Policies>;

// `Node` is a node_for, or the owning_node of precompiled mode.
template <class Node, class Parts, class Machine, class Policies, class Store = default_component>
Node make_node(Parts&& parts, Machine&& machine, Policies&& policies, Store store = {}) {
    static_assert(!std::is_reference_v<Parts>,
                  "raftkit: make_node() consumes its first argument, so pass std::move(parts)");
    return Node(std::move(parts.options), std::move(parts.log), std::move(parts.transport),
                typename Node::machine_type(std::forward<Machine>(machine)),
                typename Node::store_type(detail::select_store(store, std::move(parts.snapshots))),
                std::forward<Policies>(policies));
}

// Opens the snapshot in `directory`, without the snapshots that it builds on.
result<file_snapshots::reader> open_stored_snapshot(const std::string& directory);

struct import_outcome {
    error failure;
    bool imported = false;
    bool backup_opened = false;  // If false, `failure` does not concern the backup.
};

// Implements `begin_with` for a node that is not open yet. A delta is joined with its bases, and is
// rejected if one is missing. Does nothing if `directory` is empty or the node has a state.
template <class Node>
import_outcome import_backup([[maybe_unused]] Node& node, const std::string& directory) {
    if (directory.empty()) return {};
    if constexpr (keeping_store<typename Node::store_type>) {
        backup_source<file_snapshots::reader> backup{directory, &open_stored_snapshot};
        const result<bool> imported = node.bootstrap_if_new(backup);
        return {imported.why(), imported && *imported, backup.was_opened};
    } else {
        return {{errc::invalid_option, 0, option_errors.begin_with_needs_store}};
    }
}

}  // namespace detail

RAFTKIT_NAMESPACE_END

#if RAFTKIT_BODIES
#include <raftkit/node/impl/node_setup.hpp>
#endif
