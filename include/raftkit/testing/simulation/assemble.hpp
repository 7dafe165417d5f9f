#pragma once
// Finds the component factories among the arguments of simulation() and builds nodes from them.

#include <memory>
#include <string>
#include <utility>

#include <raftkit/node/detail/compiled/machine.hpp>
#include <raftkit/testing/simulation/member.hpp>
#include <raftkit/testing/simulation/watched_machine.hpp>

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

template <class Command>
std::string command_bytes(const Command& made) {
    if constexpr (std::convertible_to<const Command&, std::string_view>) {
        return std::string(std::string_view(made));
    } else {
        static_assert(
            std::convertible_to<const Command&, byte_span>,
            "raftkit: the workload must return a std::string or a std::vector<std::byte>");
        return std::string(as_text(byte_span(made)));
    }
}

// Uses the implementation of raftkit::node directly, because the compile-time checks of
// raftkit::node would reject a type-erased state machine.
template <class Storage, class Transport, class State, class Store, class Policies>
struct bare_node : raftkit::detail::typed_node<Storage, Transport, State, Store, Policies> {
    using bare_node::typed_node::typed_node;
    using store_type = Store;
};

template <class Machine, class... Arguments>
auto make_process(member_state& of, const node_options& options, machine_checks<Machine> checks,
                  Arguments&... all) {
    simulated_host for_log = of.host(), for_store = of.host(), for_rest = of.host();
    auto log = make_part<role::storage>(for_log, all...);
    auto store = make_part<role::snapshots>(for_store, all...);
    watched_machine<Machine> machine(make_part<role::machine>(for_rest, all...), checks, *of.in,
                                     of.host());
    const auto unreached = [&](const std::string& part) {
        of.in->log.not_checked(
            "whether the " + part +
            " syncs its writes, because it does not use simulated_host::files()");
    };
    if (!for_log.disk_used()) unreached("Storage");
    if (!for_store.disk_used() && keeping_store<decltype(store)>) unreached("SnapshotStore");
    if (!for_rest.disk_used() && durable_machine<Machine>) unreached("state machine");
    delayed_transport wire(make_part<role::transport>(for_rest, all...), of);
    watched_policies rules(make_part<role::policies>(for_rest, all...), of);
    static_assert(raftkit::detail::diagnose_storage<decltype(log)>::said);
    static_assert(raftkit::detail::diagnose_snapshot_store<decltype(store)>::said);
    static_assert(
        raftkit::detail::diagnose_together<Machine, decltype(store), decltype(rules)>::said);

    const auto with = [&]<class State>(State state, std::shared_ptr<void> referred) {
        using made =
            bare_node<decltype(log), decltype(wire), State, decltype(store), decltype(rules)>;
        return process<made>{
            std::move(referred),
            std::make_unique<made>(options, std::move(log), std::move(wire), std::move(state),
                                   std::move(store), std::move(rules))};
    };
    // Passing the state machine through a type-erased proxy lets all state machines share one node
    // type. The proxy does not support incremental snapshots, so a state machine that uses them is
    // passed directly.
    if constexpr (incremental_machine<Machine> && chaining_store<decltype(store)>) {
        return with(std::move(machine), nullptr);
    } else {
        const auto kept = std::make_shared<watched_machine<Machine>>(std::move(machine));
        const auto& calls = raftkit::detail::machine_calls_of<watched_machine<Machine>>;
        return with(raftkit::detail::machine_proxy(kept.get(), calls), kept);
    }
}

}  // namespace testing::simulated

RAFTKIT_NAMESPACE_END
