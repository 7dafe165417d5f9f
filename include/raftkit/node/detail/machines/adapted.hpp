#pragma once
// Chooses the adapters between a node and the application's state machine, from the outside in:
//
//   node ─▶ [exactly_once] ─▶ [timer_adapter] ─▶ [typed, directory or simple]  ─▶ application

#include <type_traits>

#include <raftkit/concepts/detail/snapshot_hooks.hpp>
#include <raftkit/node/simple_machine.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace detail {

// The base class of typed::commands<...>.
struct command_list {};
template <class Machine>
concept typed_machine =
    !state_machine<Machine> && std::is_base_of_v<command_list, typename Machine::command_set>;

// Defined in typed_commands.hpp, which a typed state machine has already included.
template <class Machine>
class typed_adapter;

// timers.hpp defines the specialization that is used. This primary template only reports that the
// header was not included.
template <class Machine>
class timer_adapter : public simple_adapter<no_machine> {
public:
    explicit timer_adapter(movable_form<Machine>) {
        static_assert(sizeof(Machine) == 0,
                      "raftkit: a state machine with `on_due` needs #include <raftkit/timers.hpp>");
    }
    const Machine& machine() const noexcept;
};

// checkpoints.hpp defines the specialization that is used. A state machine with directory snapshots
// has included that header, because its adopt() names a type from there.
template <class Machine>
class directory_adapter;

// A full state machine that has the commands and the snapshots of `Machine`, but no timers.
template <class Machine>
using untimed_machine = std::conditional_t<
    state_machine<Machine>, Machine,
    std::conditional_t<typed_machine<Machine>, typed_adapter<Machine>,
                       std::conditional_t<directory_machine<Machine>, directory_adapter<Machine>,
                                          simple_adapter<Machine>>>>;

// The state machine that the node runs. It is `Machine` itself if that needs no adapter.
template <class Form, class Machine = typename unpinned<Form>::type>
using adapted_machine =
    std::conditional_t<has_timers<Machine>, timer_adapter<Machine>, untimed_machine<Machine>>;

/// Returns the application's state machine inside `adapted`.
template <class Machine, class Adapted>
const Machine& unwrap_machine(const Adapted& adapted) noexcept {
    if constexpr (std::is_same_v<Adapted, Machine>) {
        return adapted;
    } else {
        return adapted.machine();
    }
}

// The application's state machine inside an exactly_once, or else `Machine` itself.
template <class Machine>
struct without_exactly_once {
    using type = Machine;
};
template <keyed_machine Machine>
struct without_exactly_once<Machine> {
    using type = typename Machine::machine_type;
};
template <class Machine>
using application_machine = typename without_exactly_once<Machine>::type;

/// Holds if `Command` is meant as a typed command of `Machine`, rather than as encoded bytes.
template <class Machine, class Command>
concept typed_command_of = typed_machine<application_machine<Machine>> &&
                           !std::is_convertible_v<const Command&, std::string_view>;
// Encodes a typed command and decodes its reply. Defined in typed_commands.hpp.
template <class Machine, class Command>
class command_codec;

}  // namespace detail

RAFTKIT_NAMESPACE_END
