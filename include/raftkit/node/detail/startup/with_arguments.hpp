#pragma once
// Sorts the arguments of with() by their kind, for open_options, host_options and group_options.

#include <type_traits>
#include <utility>

#include <raftkit/concepts/snapshot_store.hpp>
#include <raftkit/concepts/state_machine.hpp>
#include <raftkit/concepts/transport.hpp>
#include <raftkit/fwd.hpp>
#include <raftkit/node/options.hpp>
#include <raftkit/policy/with.hpp>
#include <raftkit/transport/tcp_options.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace detail {

// An argument of with() that builds the snapshot store around the default one.
template <class T>
concept store_wrapper = requires { requires T::wraps_default_store; };

// A single characteristic member is enough to classify a component, so that an incomplete component
// still gets a compiler error that names its missing members.
template <class T>
concept resembles_storage = storage<T> || requires { &T::persist; } || requires { &T::compact; };
template <class T>
concept resembles_store =
    store_wrapper<T> || requires { typename T::writer; } || requires { &T::recover; };
template <class T>
concept resembles_transport =
    need::transport_send<T> || requires { &T::send; } || requires { &T::members; };
// The settings of a layer between the TCP transport and its sockets, such as tls::peers.
template <class T>
concept stream_setup = requires { typename T::stream_type; } && !need::transport_send<T>;

// `network` is a Transport or a stream setup. An argument of no known kind counts as a policy, so
// that override_policies() reports it.
enum class argument_kind : u8 { policy, preset, storage, store, network, byte_network };

template <class T>
constexpr argument_kind argument_kind_of() noexcept {
    if (std::is_same_v<T, tcp_streams::network_handle>) return argument_kind::byte_network;
    if (storage<T>) return argument_kind::storage;
    if (policy_kinds<T>() != 0) return argument_kind::policy;
    if (std::is_base_of_v<default_policies, T> || raftkit::policies<T>)
        return argument_kind::preset;
    if (resembles_storage<T>) return argument_kind::storage;
    if (resembles_store<T>) return argument_kind::store;
    if (resembles_transport<T> || stream_setup<T>) return argument_kind::network;
    return argument_kind::policy;
}
template <argument_kind Kind, class... Chosen>
inline constexpr bool has_argument = ((argument_kind_of<Chosen>() == Kind) || ...);

// Stands for an argument that was not given.
struct default_component {};

// Moves out the argument of kind `Kind`, if there is one.
template <argument_kind Kind>
default_component take_argument() noexcept {
    return {};
}
template <argument_kind Kind, class First, class... More>
auto take_argument(First& first, More&... more) {
    if constexpr (argument_kind_of<First>() == Kind) {
        constexpr bool unique = !has_argument<Kind, More...>;
        static_assert(unique || (Kind != argument_kind::storage && Kind != argument_kind::store),
                      "raftkit: with() accepts only one Storage and one SnapshotStore; for "
                      "incremental snapshots in a custom store, pass chained<Store>");
        static_assert(unique || Kind != argument_kind::network,
                      "raftkit: with() accepts either one Transport or one TLS setup, because a "
                      "TLS setup applies only to the built-in transport");
        static_assert(unique || Kind != argument_kind::byte_network,
                      "raftkit: with() accepts only one byte_stream::adapter()");
        static_assert(unique || Kind != argument_kind::preset,
                      "raftkit: with() accepts only one preset; to change a policy of the preset, "
                      "pass that policy as another argument");
        return std::move(first);
    } else {
        return detail::take_argument<Kind>(more...);
    }
}
template <class T>
auto take_policy(T& argument) {
    if constexpr (argument_kind_of<T>() == argument_kind::policy) {
        return std::move(argument);
    } else {
        return not_a_policy{};
    }
}

// Moves the result of byte_stream::adapter(), if it is among the arguments, into `options`.
template <class Options, class... Chosen>
void take_byte_network([[maybe_unused]] Options& options, [[maybe_unused]] Chosen&... chosen) {
    if constexpr (has_argument<argument_kind::byte_network, Chosen...>) {
        static_assert(!(resembles_transport<Chosen> || ...),
                      "raftkit: with() accepts either a Transport or a byte_stream::adapter(), "
                      "because the adapter applies only to the built-in transport");
        options.network = detail::take_argument<argument_kind::byte_network>(chosen...);
    }
}

// A witness stores only the metadata of snapshots.
template <class Machine, class Store>
using open_store = std::conditional_t<stateless_machine<Machine> && !metadata_store<Store>,
                                      metadata_snapshots<Store>, Store>;

// Checks the store that with() was given against the adapted state machine. Returns the warning to
// log, or null.
template <class Machine, class Store>
constexpr const char* store_warning() noexcept {
    static_assert(!store_wrapper<Store> || incremental_machine<Machine>,
                  "raftkit: incremental_snapshots needs a state machine with capture_delta(), or a "
                  "typed state that holds a cow_map or a cow_set; see "
                  "docs/guides/snapshot-stores.md");
    if (!std::is_same_v<Store, default_component> || !incremental_machine<Machine>) return nullptr;
    if (typed_delta_machine<Machine>) return nullptr;
    return "the state machine has capture_delta(), but this node saves only full snapshots. "
           "To save incremental snapshots, include <raftkit/incremental_snapshots.hpp> and pass "
           "options.with(raftkit::incremental_snapshots{}) to open()";
}

// Sets the node options that belong to `Preset`, if it has any.
template <class Preset>
void set_preset_options([[maybe_unused]] node_options& options) {
    if constexpr (requires { Preset::set(options); }) Preset::set(options);
}

template <class Storage = default_component, class Store = default_component,
          class Network = default_component>
struct open_components {
    Storage storage;
    Store store;
    Network network;
};
template <class... Chosen>
auto take_components(Chosen&... chosen) {
    auto log = detail::take_argument<argument_kind::storage>(chosen...);
    auto store = detail::take_argument<argument_kind::store>(chosen...);
    auto network = detail::take_argument<argument_kind::network>(chosen...);
    return open_components<decltype(log), decltype(store), decltype(network)>{
        std::move(log), std::move(store), std::move(network)};
}

}  // namespace detail

RAFTKIT_NAMESPACE_END
