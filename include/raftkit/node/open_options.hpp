#pragma once
// The options of open(): the node's id, its data directory, the members' addresses and the
// policies.
//
//   auto options = open_options().self(1).data_in("data-1");
//   options.member(1, "db1:7001").member(2, "db2:7001").member(3, "db3:7001");
//   auto node = open<words>(options.with(trigger::entries{10'000}));

#include <string>
#include <string_view>
#include <type_traits>
#include <utility>
#include <vector>

#include <raftkit/node/detail/handle/initial_watch.hpp>
#include <raftkit/node/options.hpp>
#include <raftkit/policy/observe/log_lines.hpp>
#include <raftkit/policy/with.hpp>
#include <raftkit/storage/wal/options.hpp>
#include <raftkit/transport/tcp_options.hpp>

RAFTKIT_NAMESPACE_BEGIN

/// The options of open(), which validates them. This is a plain value, so one object must not be
/// modified by several threads at once.
struct open_options {
    /// The node's identity, timeouts and limits. On an empty data directory, the node bootstraps a
    /// cluster with `node.bootstrap`, or by default with every entry of `addresses` as a voter. If
    /// `node.who.cluster` is set and `node.bootstrap` is not, the node instead waits until the
    /// leader of that cluster adds it.
    node_options node;
    /// `directory` is the data directory, which is created if its parent exists. `listen` is the
    /// "host:port" to listen on, and defaults to this node's entry in `addresses`.
    std::string directory, listen;
    /// The id and "host:port" of each member, including this node. Adding an entry does not add a
    /// member to an existing cluster.
    std::vector<std::pair<node_id, std::string>> addresses;
    /// The directory of a snapshot that becomes the initial state of a new cluster. Every member
    /// must name the same snapshot. A node that already has a state ignores this option, so the
    /// snapshot can be deleted after the first start; see replicated::begin_with_ignored().
    std::string begin_with;
    /// If not null, receives the file and the location of the corruption that made open() fail.
    damage* found = nullptr;
    /// Whether the node logs problems and the progress of its first start to standard error. This
    /// option has no effect if you supply an observer or a custom policy struct. If your observer
    /// is or contains a presets::log_lines, that logger receives the lines about the first start.
    bool log = true;
    /// The options of the write-ahead log, or null for the defaults. They are read while open()
    /// runs. Their directory is ignored in favor of open_options::directory.
    const wal_options* storage = nullptr;
    /// The options of the TCP transport, or null for the defaults. They are read while open() runs.
    /// `listen`, `addresses` and the size limits in `node` override the corresponding TCP options.
    const tcp_options* transport = nullptr;
    /// The callback that watch() has set, if any.
    detail::initial_watch watcher{};
    /// Whether join() was called. If so, `addresses` never becomes a bootstrap configuration.
    bool joins = false;

    /// Sets the id of this node, which must not be 0.
    open_options& self(u64 id) noexcept;
    /// Appends a member to `addresses`. `address` is the "host:port" at which other nodes reach
    /// that member. Call it once for each member, including this node.
    open_options& member(u64 id, std::string_view address);
    /// Makes a new node join the existing cluster with the id `cluster`, instead of bootstrapping
    /// one. status().cluster returns that id on any member. The node listens on the "host:port"
    /// `address`, and waits until the leader adds it with replicated::add_learner(). If `cluster`
    /// is 0, open() fails with `invalid_option`.
    open_options& join(u64 cluster, std::string_view address);
    /// Sets `directory`.
    open_options& data_in(std::string_view path);
    /// Registers `callback` as replicated::watch() does, but before the node starts, so that it
    /// also sees the restored snapshot and the replayed log. It stays registered until the node
    /// stops, and may run before open() returns. `Machine` must be the type that is passed to
    /// open(). A second call replaces the first. Requires <raftkit/watch.hpp>.
    template <class Machine, class Callback>
    open_options& watch(Callback callback) {
        watcher = detail::subscriber<Machine, Callback>::watch_from_start(std::move(callback));
        return *this;
    }
    /// Returns a value for open() that combines a copy of these options with the given policies and
    /// components. Each argument replaces the default of its kind: a policy (policy/with.hpp), the
    /// Storage or the SnapshotStore. The node still logs to standard error unless one argument is
    /// an observer. In precompiled mode, a component needs <raftkit/open_custom.hpp>.
    template <class... Policy>
    [[nodiscard]] auto with(Policy... each) const;
};

namespace detail {

// Sets the bootstrap configuration to all `addresses` as voters, unless the options already have a
// bootstrap configuration or name a cluster to join. Fails if join() was given no cluster id.
error list_members(open_options& options);

struct logged_policies : default_policies {
    presets::log_lines observer{};
};
// Moves from `policies`, and adds the observer that logs to standard error.
logged_policies add_log(node_id self, bool log, default_policies& policies);

// Holds if `Observer` is a `tee`, which forwards events to several observers, and has more than
// `At` of them. The concept checks for the member `observers` instead of naming `tee`, because
// declaring `tee` here would make calls of the C library's tee() ambiguous.
template <class Observer, std::size_t At>
concept tee_reaches = (std::tuple_size<decltype(Observer::observers)>::value > At);

// Finds the presets::log_lines in `observer`. Returns `observer` itself if it is one. If `observer`
// is a `tee` of several observers, searches them from position `At` on. Returns null if none is
// found.
template <std::size_t At = 0, class Observer>
presets::log_lines* log_in(Observer& observer) noexcept {
    if constexpr (std::is_convertible_v<Observer*, presets::log_lines*>) {
        return &observer;
    } else if constexpr (tee_reaches<Observer, At>) {
        using std::get;
        presets::log_lines* const found = detail::log_in(get<At>(observer.observers));
        return found != nullptr ? found : detail::log_in<At + 1>(observer);
    } else {
        return nullptr;
    }
}
template <class Policies>
concept policies_with_observer =
    requires(Policies& policies) { detail::log_in(policies.observer); };
// Returns the logger that receives the lines about the first start: the one that open() added, or
// the first one in the application's observer. Returns null if there is none.
template <class Policies>
presets::log_lines* added_log(Policies& policies) noexcept {
    if constexpr (policies_with_observer<Policies>) {
        return detail::log_in(policies.observer);
    } else {
        return nullptr;  // diagnose_policies reports the missing observer; avoid a second error.
    }
}

// An argument of with() that builds the snapshot store around the default one.
template <class T>
concept store_wrapper = requires { requires T::wraps_default_store; };

enum class component_kind : u8 { none, storage, store };

// A single characteristic member is enough to classify a component, so that an incomplete component
// still gets a compiler error that names its missing members.
template <class T>
constexpr component_kind component_kind_of() noexcept {
    if (policy_kinds<T>() != 0) return component_kind::none;
    if (
        requires { &T::persist; } || requires { &T::compact; })
        return component_kind::storage;
    if (
        store_wrapper<T> || requires { typename T::writer; } || requires { &T::recover; })
        return component_kind::store;
    return component_kind::none;
}

// Stands for the write-ahead log, or for the file snapshot store.
struct default_component {};

template <class Storage = default_component, class Store = default_component>
struct open_components {
    Storage storage;
    Store store;
};

// Moves out the argument of with() that is a component of kind `Kind`, if there is one.
template <component_kind Kind>
default_component take_component() noexcept {
    return {};
}
template <component_kind Kind, class First, class... More>
auto take_component(First& first, More&... more) {
    if constexpr (component_kind_of<First>() == Kind) {
        static_assert(((component_kind_of<More>() != Kind) && ...),
                      "raftkit: with() accepts only one Storage and one SnapshotStore; for "
                      "incremental snapshots in a custom store, pass chained<Store>");
        return std::move(first);
    } else {
        return detail::take_component<Kind>(more...);
    }
}
template <class T>
auto take_policy(T& argument) {
    if constexpr (component_kind_of<T>() == component_kind::none) {
        return std::move(argument);
    } else {
        return not_a_policy{};
    }
}

template <class Policies, class Components = open_components<>>
struct options_with {
    open_options options;
    Policies policies;
    Components components;
};

}  // namespace detail

template <class... Policy>
auto open_options::with(Policy... each) const {
    default_policies defaults;
    auto chosen = detail::override_policies(detail::add_log(node.who.self, log, defaults),
                                            detail::take_policy(each)...);
    presets::log_lines* const lines = detail::added_log(chosen);
    if (lines != nullptr && !lines->id) lines->id = node.who.self;
    auto log_storage = detail::take_component<detail::component_kind::storage>(each...);
    auto store = detail::take_component<detail::component_kind::store>(each...);
    using components = detail::open_components<decltype(log_storage), decltype(store)>;
    return detail::options_with<decltype(chosen), components>{
        *this, std::move(chosen), {std::move(log_storage), std::move(store)}};
}

RAFTKIT_NAMESPACE_END

#if RAFTKIT_BODIES
#include <raftkit/node/impl/open_options.hpp>
#endif
