// expect: raftkit: StateMachine's optional `digest` must be declared as `u64 digest() const
// expect: noexcept`; see docs/reference/concepts.md
#include <raftkit/concepts/archetypes.hpp>
#include <raftkit/concepts/diagnose.hpp>

struct machine_digest_not_noexcept : raftkit::archetype::state_machine {
#ifndef FIXED
    raftkit::u64 digest() const;
#endif
};
static_assert(raftkit::detail::diagnose_state_machine<machine_digest_not_noexcept>::checked);
