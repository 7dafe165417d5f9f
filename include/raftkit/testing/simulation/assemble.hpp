#pragma once
// Finds the component factories among the arguments of simulation() and builds nodes from them.

#include <memory>
#include <string>
#include <utility>

#include <raftkit/node/detail/compiled/machine.hpp>
#include <raftkit/testing/simulation/detail/checked_watch.hpp>
#include <raftkit/testing/simulation/member.hpp>
#include <raftkit/testing/simulation/watched_machine.hpp>
#include <raftkit/transport/inproc.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace testing::simulated {

template <class Argument>
inline constexpr std::optional<role> role_of{};
template <>
inline constexpr std::optional<role> role_of<simulation_options>{role::options};
template <role Role, class Function>
inline constexpr std::optional<role> role_of<argument<Role, Function>>{Role};

template <class Argument, class... All>
inline constexpr bool is_repeated =
    role_of<Argument> != role::invariant && ((role_of<All> == role_of<Argument> ? 1 : 0) + ...) > 1;

template <role Role, class... Arguments>
inline constexpr bool has_role = ((role_of<std::remove_cvref_t<Arguments>> == Role) || ...);

// Returns the first argument with the given role. Requires: such an argument exists.
template <role Role, class First, class... Rest>
auto& pick(First& first, Rest&... rest) noexcept {
    if constexpr (role_of<First> == Role) {
        return first;
    } else {
        return pick<Role>(rest...);
    }
}

template <role Role, class... Arguments>
auto make_part(simulated_host& host, Arguments&... all) {
    auto& make = pick<Role>(all...).function;
    if constexpr (std::invocable<decltype(make)>) {
        return make();
    } else {
        return make(host);
    }
}

template <class Machine>
struct default_machine {
    template <class Host>
    Machine operator()(Host&) const {
        static_assert(std::is_default_constructible_v<Machine>,
                      "raftkit: the state machine has no default constructor; pass use::machine([] "
                      "{ return Machine(...); }) to simulation()");
        return Machine();
    }
};

template <class Machine, class Argument>
const std::string* name_if_broken(const Machine& machine, Argument& given) {
    if constexpr (role_of<Argument> == role::invariant) {
        if (!given.function(machine)) return &given.name;
    }
    return nullptr;
}

// Uses the implementation of raftkit::node directly, because the compile-time checks of
// raftkit::node would reject a type-erased state machine.
template <class Storage, class Transport, class State, class Store, class Policies>
struct bare_node : raftkit::detail::typed_node<Storage, Transport, State, Store, Policies> {
    using bare_node::typed_node::typed_node;
    using store_type = Store;
};

// Returns the watch of `machine` that use::watch describes, or null without that argument.
template <class Machine, class... Arguments>
std::shared_ptr<operation> watch_of([[maybe_unused]] const watched_machine<Machine>& machine,
                                    [[maybe_unused]] member_state& member,
                                    [[maybe_unused]] Arguments&... all) {
    if constexpr (has_role<role::watch, Arguments...>) {
        simulated_host host = member.host();
        return simulated::make_checked_watch(machine, make_part<role::watch>(host, all...), member);
    }
    return nullptr;
}

template <class Machine, class... Arguments>
auto make_process(member_state& member, const node_options& options, machine_checks<Machine> checks,
                  Arguments&... all) {
    using adapted = raftkit::detail::adapted_machine<Machine>;
    simulated_host storage_host = member.host(), store_host = member.host(),
                   other_host = member.host();
    auto log = make_part<role::storage>(storage_host, all...);
    auto store = make_part<role::snapshots>(store_host, all...);
    watched_machine<Machine> machine(
        raftkit::detail::make_movable([&] { return make_part<role::machine>(other_host, all...); }),
        checks, member);
    const auto report_unchecked_syncs = [&](const std::string& part) {
        member.in->log.not_checked(
            "whether the " + part +
            " syncs its writes, because it does not use simulated_host::files()");
    };
    if (!storage_host.disk_used()) report_unchecked_syncs("Storage");
    if (!store_host.disk_used() && keeping_store<decltype(store)>)
        report_unchecked_syncs("SnapshotStore");
    constexpr bool stores_state =
        durable_machine<adapted> || raftkit::detail::adapts_stored_state<adapted>;
    if (!other_host.disk_used() && stores_state) report_unchecked_syncs("state machine");
    delayed_transport transport(make_part<role::transport>(other_host, all...), member);
    // A custom component may keep data outside the simulated disk, where a wipe would miss it, or
    // may not support a node that starts without a configuration.
    constexpr bool built_in_log =
        std::derived_from<decltype(log), basic_wal<sim_files, sim_runner>>;
    constexpr bool built_in_store =
        !keeping_store<decltype(store)> ||
        std::derived_from<decltype(store), basic_file_snapshots<sim_files>>;
    constexpr bool built_in_transport =
        std::derived_from<decltype(transport), inproc_transport> ||
        std::derived_from<decltype(transport), inproc_posting_transport>;
    const bool all_on_disk = storage_host.disk_used() && (other_host.disk_used() || !stores_state);
    member.in->may_wipe = has_role<role::wipe, Arguments...> ||
                          (built_in_log && built_in_store && built_in_transport && all_on_disk);
    watched_policies policies(make_part<role::policies>(other_host, all...), member,
                              raftkit::detail::off_loop_machine<adapted>);
    static_assert(raftkit::detail::diagnose_storage<decltype(log)>::checked);
    static_assert(raftkit::detail::diagnose_snapshot_store<decltype(store)>::checked);
    static_assert(
        raftkit::detail::diagnose_together<adapted, decltype(store), decltype(policies)>::checked);

    // The type-erased proxy lets all state machines share one node type.
    using raftkit::detail::machine_proxy;
    using made = bare_node<decltype(log), decltype(transport), machine_proxy, decltype(store),
                           decltype(policies)>;
    const auto owned_machine = std::make_shared<watched_machine<Machine>>(std::move(machine));
    const machine_proxy proxy(owned_machine.get(),
                              raftkit::detail::machine_calls_of<watched_machine<Machine>>);
    process<made> started{owned_machine, nullptr,
                          std::make_unique<made>(options, std::move(log), std::move(transport),
                                                 proxy, std::move(store), std::move(policies))};
    started.watch = simulated::watch_of(*owned_machine, member, all...);
    return started;
}

}  // namespace testing::simulated

RAFTKIT_NAMESPACE_END
