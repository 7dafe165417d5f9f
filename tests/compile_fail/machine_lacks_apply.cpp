// expect: raftkit: StateMachine needs either `void apply(const command&, reply_sink&)` or `void
// expect: apply(command_range, reply_sink&)`; the return type may also be result<void>; see
// expect: docs/reference/concepts.md
#include <raftkit/concepts/archetypes.hpp>
#include <raftkit/concepts/diagnose.hpp>

struct machine_lacks_apply : raftkit::archetype::state_machine {
#ifndef FIXED
    int apply = 0;
#endif
};
static_assert(raftkit::detail::diagnose_state_machine<machine_lacks_apply>::checked);
