#pragma once
// open() in precompiled mode. The caller's translation unit erases the types of the state machine,
// the policies, the store and the TCP transport. It passes them to impl.cpp to create the node.

#include <type_traits>
#include <utility>

#include <raftkit/node/compiled/policies.hpp>
#include <raftkit/node/detail/compiled/machine.hpp>
#include <raftkit/node/detail/compiled/node.hpp>
#include <raftkit/node/detail/handle/admin_calls.hpp>
#include <raftkit/node/detail/startup/select_components.hpp>
#include <raftkit/open.hpp>
#if RAFTKIT_BODIES
#include <raftkit/impl/owned_node.hpp>
#include <raftkit/node/detail/compiled/impl/drives.hpp>
#endif

RAFTKIT_NAMESPACE_BEGIN

namespace detail {

struct erased_machine {
    erased_ptr object;
    const machine_calls* calls;
    const char* warning;  // The result of store_warning().
};
struct erased_policies {
    erased_ptr object;
    const policy_calls* calls;
    // The logger inside the policies' observer, or null if there is none.
    presets::log_lines* log;
    void* (*find)(void* object, type_token type) noexcept;
};

template <class Policies>
erased_policies erase_policies(Policies& policies) {
    auto* const object = new Policies(std::move(policies));
    return {erased_ptr(object), &policy_calls_of<Policies>, added_log(*object),
            &find_policy_in<Policies>};
}
extern template erased_policies erase_policies(logged_policies&);

// An erased store, with the two functions that only open() needs.
struct erased_open_store : type_erased_proxy {
    using decoder = result<reader_proxy> (*)(void* store, result<file_snapshots::reader>&& stored,
                                             const std::string& directory);
    erased_store store;
    decltype(admin_calls::open_snapshot) open_snapshot;
    decoder decode_backup;
};

template <class Store>
erased_open_store erase_open_store(Store store) {
    const auto decode = [](void* self, result<file_snapshots::reader>&& stored,
                           const std::string& directory) -> result<reader_proxy> {
        auto decoded =
            detail::decode_backup(*static_cast<Store*>(self), std::move(stored), directory);
        if (!decoded) return decoded.why();
        return detail::make_reader_proxy(std::move(*decoded));
    };
    return {{}, detail::erase_store(std::move(store)), &typed_opening<Store>::start, decode};
}
extern template erased_open_store erase_open_store(file_snapshots);

using erased_components = open_components<default_component, erased_open_store, tcp_proxy>;

result<node_ref*> open_erased(open_options& options, erased_machine machine,
                              erased_policies policies, erased_components& components);
// This overload spares the caller from compiling the function table of the default policies.
result<node_ref*> open_erased(open_options& options, erased_machine machine,
                              default_policies& policies, erased_components& components);

#if !RAFTKIT_BODIES
extern template tcp_options derive_tcp_options(const open_options&, buffer_demand);

template <class Machine, class Policies, class Store, class Network>
result<node_ref*> open_precompiled(open_options& options, Machine& machine, Policies& policies,
                                   Store& chosen_store, Network& network) {
    using adapted = adapted_machine<Machine>;
    using store = store_for<adapted, Store>;
    static_assert(diagnose_custom_store<store>());
    if constexpr (state_machine<Machine>) static_assert(diagnose_state_machine<Machine>::checked);
    if constexpr (!std::is_same_v<store, file_snapshots> ||
                  !std::is_same_v<Policies, default_policies>)
        static_assert(diagnose_together<adapted, store, Policies>::checked);
    if (const error why = options.watcher.check_type<Machine>()) return why;
    if (const error why = list_members(options)) return why;

    erased_machine erased{erased_ptr(new adapted(std::move(machine))), &machine_calls_of<adapted>,
                          store_warning<adapted, Store>()};
    erased_components components{
        {},
        detail::erase_open_store(store(detail::select_store(chosen_store, default_store(options)))),
        tcp_proxy(detail::select_transport(network, derive_tcp_options(options)))};
    if constexpr (std::is_same_v<Policies, default_policies>) {
        return open_erased(options, std::move(erased), policies, components);
    } else {
        static_assert(diagnose_policies<Policies>::checked && diagnose_loop<Policies>::checked);
        return open_erased(options, std::move(erased), erase_policies(policies), components);
    }
}

template <class Machine, class Policies, class Components>
result<node_ref*> open_single_node(open_options& options, Machine& machine, Policies& policies,
                                   Components& components) {
    using network = decltype(Components::network);
    constexpr bool uses_wal = std::is_same_v<decltype(Components::storage), default_component>;
    constexpr bool uses_tcp = std::is_same_v<network, default_component> || stream_setup<network>;
    if constexpr (uses_wal && uses_tcp &&
                  are_precompiled<wal, tcp_transport, decltype(Components::store)>) {
        return detail::open_precompiled(options, machine, policies, components.store,
                                        components.network);
    } else if constexpr (requires { sizeof(typed_opener<Machine>); }) {
        return typed_opener<Machine>::open(options, machine, policies, components);
    } else {
        static_assert(
            sizeof(Machine) == 0,
            "raftkit: in precompiled mode (RAFTKIT_COMPILED), open() with no_snapshots or a "
            "custom Storage or Transport needs #include <raftkit/open_custom.hpp>");
        return error{errc::invalid_option};
    }
}
#else
// An erased_node that owns its state machine and its policies.
class owning_node : machine_holder<erased_machine>, public erased_node {
public:
    using machine_type = erased_machine;
    using store_type = erased_open_store;

    owning_node(node_options options, wal log, tcp_proxy transport, erased_machine machine,
                erased_open_store snapshots, erased_policies policies)
        : machine_holder{std::move(machine)},
          erased_node(std::move(options), std::move(log), std::move(transport),
                      {held_machine.object.get(), *held_machine.calls}, std::move(snapshots.store),
                      {policies.object.get(), *policies.calls}),
          decode_backup_(snapshots.decode_backup),
          policies_(std::move(policies)) {}

    result<bool> bootstrap_if_new(backup_source<file_snapshots::reader>& backup) {
        auto open_snapshot = [&] { return backup.open_backup_for(*this); };
        return erased_node::bootstrap_if_new(open_snapshot);
    }
    result<reader_proxy> decode_backup(result<file_snapshots::reader> stored,
                                       const std::string& directory) {
        return decode_backup_(store_object(), std::move(stored), directory);
    }

    void* find_policy(type_token type) noexcept {
        return policies_.find(policies_.object.get(), type);
    }

    admin_calls admin{};

private:
    erased_open_store::decoder decode_backup_;
    // Destroyed first, so that the executors join their threads while the node still exists.
    erased_policies policies_;
};

RAFTKIT_INLINE result<node_ref*> open_erased(open_options& options, erased_machine machine,
                                             erased_policies policies,
                                             erased_components& components) {
    void* const object = machine.object.get();
    const bool deduplicates = machine.calls->latest_until != nullptr;
    const char* const warning = machine.warning;
    presets::log_lines* const log = policies.log;
    admin_calls admin = admin_calls_of<owning_node>;
    admin.open_snapshot = components.store.open_snapshot;
    auto opened =
        make_owned<owned_node<owning_node, erased_loop>>(options, machine, policies, components);
    opened->machine = object;
    opened->deduplicates = deduplicates;
    opened->typed().admin = admin;
    opened->admin = &opened->typed().admin;
    if (const error why = opened->start(options, log, warning).why()) return why;
    return opened.release();
}
RAFTKIT_INLINE result<node_ref*> open_erased(open_options& options, erased_machine machine,
                                             default_policies& policies,
                                             erased_components& components) {
    logged_policies logged = add_log(options.node.who.self, options.log, policies);
    return open_erased(options, std::move(machine), erase_policies(logged), components);
}
#endif

}  // namespace detail

RAFTKIT_NAMESPACE_END
