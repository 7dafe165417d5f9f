// expect: raftkit: a StateMachine that versions its snapshots must declare both `static bool
// expect: reads(u32) noexcept` and `static constexpr u32 schema`; see docs/reference/concepts.md
#include <raftkit/concepts/archetypes.hpp>
#include <raftkit/concepts/diagnose.hpp>

struct machine_reads_without_schema : raftkit::archetype::state_machine {
    static bool reads(raftkit::u32) noexcept;
#ifdef FIXED
    static constexpr raftkit::u32 schema = 1;
#endif
};
static_assert(raftkit::detail::diagnose_state_machine<machine_reads_without_schema>::checked);
