#pragma once
// Storage for a state machine that cannot be moved, for example because it contains a mutex. A node
// is assembled from moved components, so an adapter keeps such a state machine on the heap.

#include <type_traits>
#include <utility>

#include <raftkit/base/detail/owned.hpp>
#include <raftkit/concepts/state_machine.hpp>

RAFTKIT_NAMESPACE_BEGIN
namespace detail {

template <class Machine>
concept movable_machine = requires(Machine& machine) { Machine(static_cast<Machine&&>(machine)); };
template <class Machine>
concept immovable = !movable_machine<Machine>;

template <class Machine>
class pinned {
public:
    pinned() : pinned(std::in_place) {}
    template <class... Arguments>
    pinned(std::in_place_t, Arguments&&... arguments) {
        static_assert(
            !state_machine<Machine>,
            "raftkit: a full state machine must be movable, because the node stores it without an "
            "adapter. Hold its mutex or other immovable members in a std::unique_ptr");
        if constexpr (std::is_constructible_v<Machine, Arguments...>) {
            machine_.reset(new Machine(std::forward<Arguments>(arguments)...));
        } else {
            machine_.reset(new Machine{std::forward<Arguments>(arguments)...});
        }
    }
    pinned(const Machine&) {
        static_assert(sizeof(Machine) == 0,
                      "raftkit: the state machine cannot be moved, for example because it contains "
                      "a mutex. Omit the object, or pass `{std::in_place, arguments...}` instead; "
                      "see docs/guides/state-machines.md");
    }
    explicit pinned(owned<Machine> machine) noexcept : machine_(std::move(machine)) {}

    operator Machine&() noexcept { return *machine_; }
    operator const Machine&() const noexcept { return *machine_; }

private:
    owned<Machine> machine_;
};

/// The movable type in which a `Machine` is passed and stored. It converts to `Machine&`.
template <class Machine>
using movable_form = std::conditional_t<immovable<Machine>, pinned<Machine>, Machine>;

/// The inverse of movable_form.
template <class Form>
struct unpinned {
    using type = Form;
};
template <class Machine>
struct unpinned<pinned<Machine>> {
    using type = Machine;
};

/// Returns the result of `make()` in its movable_form.
template <class Make, class Machine = std::invoke_result_t<const Make&>>
movable_form<Machine> make_movable(const Make& make) {
    if constexpr (immovable<Machine>) {
        return pinned<Machine>(owned<Machine>(new Machine(make())));
    } else {
        return make();
    }
}

}  // namespace detail
RAFTKIT_NAMESPACE_END
