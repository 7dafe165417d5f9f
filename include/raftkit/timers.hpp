#pragma once
// Replicated timers. To use them, include this header and declare two functions in a state machine:
//
//   raftkit::instant next_due() const;           // The next deadline, or raftkit::never.
//   void on_due(const raftkit::command& entry);  // Called when entry.now has reached it.
//
// `entry.now` is the replicated clock, which `apply` receives too. docs/guides/services.md defines
// that clock. The leader's side is in node/detail/leader/timer_keeper.hpp.

#include <raftkit/node/detail/machines/timer_adapter.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace timers {

/// The state machine type to pass to node<>, merge_log or restore_to() for a `Machine` with timers.
/// It is constructed from a `Machine`, and machine() returns that object. open(), exactly_once and
/// simulation() add the adapter themselves.
template <class Machine>
using adapter = detail::adapted_machine<Machine>;

}  // namespace timers

RAFTKIT_NAMESPACE_END
