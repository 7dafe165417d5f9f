#pragma once
// Runs the callback of use::watch on a simulated node, through the same code as open() uses.

#include <concepts>
#include <memory>
#include <utility>

#include <raftkit/node/detail/handle/initial_watch.hpp>
#include <raftkit/testing/simulation/watched_machine.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace testing::simulated {

/// Passes events to `function`, and fails the simulation if that returns false.
template <class Callback>
struct checked_watch {
    template <class Event>
        requires std::invocable<Callback&, const Event&>
    void operator()(const Event& event) {
        // After a power cut or a failure, the node completes its poll() without applying anything.
        if (member->disk.crashed() || !member->in->log.ok()) return;
        if constexpr (std::same_as<decltype(function(event)), bool>) {
            if (function(event) || member->disk.crashed()) return;
            member->in->log.fail(
                "The watch of " + node_name(member->id) + " returned false after " +
                    member->in->past.entry_name(event.index) + ".",
                "A watch must rebuild its data from the state after an event with cause::skipped, "
                "and must expect replayed events after a restart.");
        } else {
            function(event);
        }
    }

    Callback function;
    member_state* member;
};

/// Returns the operation that registers `function` as a watch of `machine`.
template <class Machine, class Callback>
std::shared_ptr<operation> make_checked_watch(const watched_machine<Machine>& machine,
                                              Callback function, member_state& member) {
    using subscriber = raftkit::detail::subscriber<Machine, checked_watch<Callback>>;
    // The pointer takes the place of the subscription, so the node never deletes the listener.
    std::shared_ptr<operation> made(subscriber::template make_watch<watched_machine<Machine>>(
        &machine, {std::move(function), &member}));
    made->what = operation::kind::listen;
    return made;
}

}  // namespace testing::simulated

RAFTKIT_NAMESPACE_END
