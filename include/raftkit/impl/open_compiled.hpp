#pragma once
// open() in a program with a compiled part. The part makes node and loop, and borrows machine and
// policies from the unit that knows their types.

#include <type_traits>
#include <utility>

#include <raftkit/node/compiled/policies.hpp>
#include <raftkit/node/detail/compiled/machine.hpp>
#include <raftkit/open.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace detail {

// Its host owns it from now on.
struct lent_part {
    void* self;
    void (*destroy)(void*) noexcept;
};
struct lent_machine : lent_part {
    const machine_calls* how;
    const void* plain;  // as the user named it
};

result<opened_host> open_lent(open_options& options, const lent_machine& machine,
                              default_policies& policies);
result<opened_host> open_lent(open_options& options, const lent_machine& machine,
                              lent_part policies, const policy_calls& how, presets::log_lines* log);

#if !RAFTKIT_BODIES
template <class Machine>
lent_machine lend_machine(Machine& machine) {
    using inner = open_machine<Machine>;
    auto* const made = new inner(std::move(machine));
    const void* plain = made;
    if constexpr (!state_machine<Machine>) plain = &made->machine();
    return {{made, &destroy<inner>}, &machine_calls_of<inner>, plain};
}

template <class Machine, class Policies>
result<opened_host> open_host(open_options& options, Machine& machine, Policies& policies) {
    using inner = open_machine<Machine>;
    if constexpr (state_machine<Machine>) static_assert(diagnose_state_machine<Machine>::said);
    if constexpr (std::is_same_v<Policies, default_policies>) {
        return open_lent(options, lend_machine(machine), policies);
    } else {
        static_assert(diagnose_open<Policies>::said);
        static_assert(diagnose_policies<Policies>::said && diagnose_loop<Policies>::said);
        static_assert(diagnose_together<inner, open_store<inner>, Policies>::said);
        auto* const kept = new Policies(std::move(policies));
        return open_lent(options, lend_machine(machine), {kept, &destroy<Policies>},
                         policy_calls_of<Policies>, added_log(*kept));
    }
}
#endif

}  // namespace detail

RAFTKIT_NAMESPACE_END
