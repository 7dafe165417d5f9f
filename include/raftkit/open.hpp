#pragma once
// open<Machine>(options) starts a durable, replicated state machine with one call. The options are
// declared in node/open_options.hpp, and the returned handle in node/replicated.hpp.
//
// Some standard headers are included only because existing applications rely on finding them here.

#include <algorithm>
#include <charconv>
#include <chrono>
#include <concepts>
#include <condition_variable>
#include <memory>
#include <string>
#include <thread>
#include <utility>
#include <variant>
#include <vector>

#include <raftkit/base/error_text.hpp>
#include <raftkit/io/clock.hpp>
#include <raftkit/node/drive/loop.hpp>
#include <raftkit/node/open_options.hpp>
#include <raftkit/node/replicated.hpp>
#include <raftkit/node/simple_machine.hpp>
#include <raftkit/node/waited.hpp>
#include <raftkit/snapshot/store/file.hpp>
#include <raftkit/storage/wal/wal.hpp>
#include <raftkit/transport/tcp_transport.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace detail {

// Creates and starts the object that owns a node and its event loop. Moves from all
// arguments. Defined in impl/owned_node.hpp for header-only mode, and in impl/open_compiled.hpp for
// precompiled mode.
template <class Machine, class Policies, class Components>
result<node_ref*> open_single_node(open_options& options, Machine& machine, Policies& policies,
                                   Components& components);

// Opens a node that is compiled in the calling translation unit. Defined in impl/owned_node.hpp.
template <class Machine>
struct typed_opener;

template <class Machine>
result<replicated<Machine>> handle_of(result<node_ref*> opened) {
    if (!opened) return opened.why();
    return replicated<Machine>(**opened);
}

template <class Machine, class Policies>
result<node_ref*> open_with_defaults(open_options& options, Machine& machine, Policies& policies) {
    open_components<> defaults;
    return detail::open_single_node(options, machine, policies, defaults);
}
template <class Machine, class Policies, class Components>
result<node_ref*> open_with_components(options_with<Policies, Components>& chosen,
                                       Machine& machine) {
    return detail::open_single_node(chosen.options, machine, chosen.policies, chosen.components);
}

}  // namespace detail

/// Starts one node of a durable, replicated `Machine`, and returns its handle. The node keeps its
/// log in `options.directory` and its snapshots in the subdirectory `snap`, talks to other nodes
/// over TCP, and runs its event loop on a new thread. `machine` is the state before any command has
/// been applied.
///
/// May be called on any thread, and blocks while it reads the log's files. When it returns, the
/// node may still be loading its snapshot, and may not know a leader yet.
///
/// Fails with `invalid_option` for a bad option or address, with `busy` if another node uses the
/// directory, with `foreign` if the directory belongs to another node or cluster, and with
/// `corrupt`, `incompatible`, `not_found`, `io` or `no_space`. See docs/reference/open.md.
template <detail::movable_machine Machine, class Policies = default_policies>
result<replicated<Machine>> open(open_options options, Machine machine = {},
                                 Policies policies = {}) {
    return detail::handle_of<Machine>(detail::open_with_defaults(options, machine, policies));
}

/// Starts a node as open(options, machine, policies) does, with the options, policies and
/// components that open_options::with() returned. The unnamed `int` template parameter keeps the
/// expression `&open<Machine, Policies>` unambiguous.
template <detail::movable_machine Machine, int = 0, class Policies, class Components>
result<replicated<Machine>> open(detail::options_with<Policies, Components> chosen,
                                 Machine machine = {}) {
    return detail::handle_of<Machine>(detail::open_with_components(chosen, machine));
}

/// Starts a node with a state machine that cannot be moved, for example because it has a mutex.
/// `options` is an open_options or the result of with(). The state machine is default-constructed,
/// or constructed from `{std::in_place, arguments...}`.
template <detail::immovable Machine, class Options>
result<replicated<Machine>> open(Options options, detail::pinned<Machine> machine = {}) {
    if constexpr (std::is_base_of_v<open_options, Options>) {
        default_policies policies{};
        return detail::handle_of<Machine>(detail::open_with_defaults(options, machine, policies));
    } else {
        return detail::handle_of<Machine>(detail::open_with_components(options, machine));
    }
}

RAFTKIT_NAMESPACE_END

#if RAFTKIT_BODIES
#include <raftkit/impl/owned_node.hpp>
#else
#include <raftkit/impl/open_compiled.hpp>
#endif
