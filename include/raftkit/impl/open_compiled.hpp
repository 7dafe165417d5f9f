#pragma once
// open() in precompiled mode. The caller's translation unit erases the types of the state machine
// and the policies, and passes them to impl.cpp, which creates the host.

#include <type_traits>
#include <utility>

#include <raftkit/node/compiled/policies.hpp>
#include <raftkit/node/detail/compiled/machine.hpp>
#include <raftkit/node/detail/handle/admin_calls.hpp>
#include <raftkit/open.hpp>
#if RAFTKIT_BODIES
#include <raftkit/impl/host.hpp>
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

result<host_base*> open_erased(open_options& options, erased_machine machine,
                               erased_policies policies);
// This overload spares the caller from compiling the function table of the default policies.
result<host_base*> open_erased(open_options& options, erased_machine machine,
                               default_policies& policies);

#if !RAFTKIT_BODIES
template <class Machine, class Policies>
result<host_base*> open_single_node(open_options& options, Machine& machine, Policies& policies) {
    using adapted = adapted_machine<Machine>;
    if constexpr (state_machine<Machine>) static_assert(diagnose_state_machine<Machine>::checked);
    if (const error why = options.watcher.check_type<Machine>()) return why;
    erased_machine erased{erased_ptr(new adapted(std::move(machine))), &machine_calls_of<adapted>,
                          store_warning<adapted, default_component>()};
    if constexpr (std::is_same_v<Policies, default_policies>) {
        return open_erased(options, std::move(erased), policies);
    } else {
        static_assert(diagnose_policies<Policies>::checked && diagnose_loop<Policies>::checked);
        static_assert(
            diagnose_together<adapted, open_store<adapted, file_snapshots>, Policies>::checked);
        return open_erased(options, std::move(erased), erase_policies(policies));
    }
}
#else
// An erased_node that owns its state machine and its policies.
class owning_node : machine_holder<erased_machine>, public erased_node {
public:
    using machine_type = erased_machine;
    using store_type = file_snapshots;

    owning_node(node_options options, wal log, tcp_transport transport, erased_machine machine,
                file_snapshots snapshots, erased_policies policies)
        : machine_holder{std::move(machine)},
          erased_node(std::move(options), std::move(log), std::move(transport),
                      {held_machine.object.get(), *held_machine.calls}, std::move(snapshots),
                      {policies.object.get(), *policies.calls}),
          policies_(std::move(policies)) {}

    void* find_policy(type_token type) noexcept {
        return policies_.find(policies_.object.get(), type);
    }

private:
    // Destroyed first, so that the executors join their threads while the node still exists.
    erased_policies policies_;
};

RAFTKIT_INLINE result<host_base*> open_erased(open_options& options, erased_machine machine,
                                              erased_policies policies) {
    void* const object = machine.object.get();
    const bool deduplicates = machine.calls->latest_until != nullptr;
    const char* const warning = machine.warning;
    presets::log_lines* const log = policies.log;
    open_components<> defaults;
    if (const error why = list_members(options)) return why;
    auto opened = make_owned<host<owning_node, erased_loop>>(options, machine, policies, defaults);
    opened->machine = object;
    opened->deduplicates = deduplicates;
    opened->admin = &admin_calls_of<owning_node>;
    if (const error why = opened->start(options, log, warning).why()) return why;
    return opened.release();
}
RAFTKIT_INLINE result<host_base*> open_erased(open_options& options, erased_machine machine,
                                              default_policies& policies) {
    logged_policies logged = add_log(options.node.who.self, options.log, policies);
    return open_erased(options, std::move(machine), erase_policies(logged));
}
#endif

}  // namespace detail

RAFTKIT_NAMESPACE_END
