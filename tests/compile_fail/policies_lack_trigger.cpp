// expect: raftkit: Policies lacks the member `trigger`; see docs/reference/concepts.md
#include <raftkit/concepts/archetypes.hpp>
#include <raftkit/concepts/diagnose.hpp>

struct policies_lack_trigger : raftkit::archetype::policies {
#ifndef FIXED
    void trigger();
#endif
};
static_assert(raftkit::detail::diagnose_policies<policies_lack_trigger>::checked);
