#pragma once
// The optional clocks of a node; see node::use_clocks().

#include <raftkit/io/clock.hpp>

RAFTKIT_NAMESPACE_BEGIN

/// A function that reads a monotonic clock.
using clock_fn = instant (*)() noexcept;

/// The clocks that a node uses in addition to the time that poll() receives. If all are null, as in
/// a simulation, the node neither measures durations nor timestamps commands, and its behaviour
/// depends only on its inputs.
struct node_clocks {
    /// The node uses this clock to measure durations, and to enforce the option `apply_slice`,
    /// which limits how long one step of applying entries may take.
    clock_fn monotonic = nullptr;
    /// Returns the wall-clock time with which commands are timestamped.
    i64 (*unix_ns)() noexcept = nullptr;
    /// Reports how long the host has been suspended, so that the node can invalidate leases.
    suspension::clock slept = nullptr;
};

RAFTKIT_NAMESPACE_END
