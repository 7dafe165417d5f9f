#pragma once
// Sets up a node. open() uses this code in both compilation modes, and so do hosts. A server with
// its own event loop reaches it through server_tools.hpp.
//
//   open_options ──▶ prepare_node() ─────────┬─▶ make_node() ─▶ import_backup() ─▶ event loop
//   group_options ─▶ shared_loop::prepare() ─┘

#include <string>
#include <type_traits>
#include <utility>

#include <raftkit/base/detail/errors/options.hpp>
#include <raftkit/fwd.hpp>
#include <raftkit/io/detail/anchored_path.hpp>
#include <raftkit/node/detail/machines/adapted.hpp>
#include <raftkit/node/detail/startup/select_components.hpp>
#include <raftkit/node/detail/startup/with_arguments.hpp>
#include <raftkit/node/open_options.hpp>
#include <raftkit/snapshot/detail/backup.hpp>
#include <raftkit/snapshot/store/file.hpp>
#include <raftkit/storage/wal/wal.hpp>
#include <raftkit/transport/tcp_transport.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace detail {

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
    node_options own = derive_node_options(options);
    if (own.replay_marker.empty() && !options.directory.empty())
        own.replay_marker = anchored_path<posix_files>(options.directory + "/raftkit.replay");
    return single_node_parts<decltype(detail::select_storage(log, options)),
                             decltype(detail::select_transport(network, {}))>{
        std::move(own), detail::select_storage(log, options),
        detail::select_transport(network, derive_tcp_options(options)), default_store(options)};
}

// `Parts` is a single_node_parts or hosting::group_parts. `Store` is the argument of with().
template <class Parts, class Machine, class Policies, class Store = default_component>
using node_for = node<decltype(Parts::log), decltype(Parts::transport), adapted_machine<Machine>,
                      store_for<adapted_machine<Machine>, Store>, Policies>;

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
    if constexpr (keeping_store<typename Node::store_type> || is_proxy<typename Node::store_type>) {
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
