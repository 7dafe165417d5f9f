// expect: raftkit: replace_state() needs a state machine that can hold a second state in addition
// expect: to its current one; for a state machine that is durable or restores in place, create a
// expect: new cluster with bootstrap_from() instead
#include <raftkit/concepts/archetypes.hpp>
#include <raftkit/snapshot/replacement.hpp>

struct machine : raftkit::archetype::state_machine {
#ifndef FIXED
    raftkit::log_id durable_index() const noexcept;
#endif
};
static_assert(raftkit::detail::diagnose_replacement<machine>::checked);
