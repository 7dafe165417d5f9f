// expect: raftkit: the optional `quota` policy must have a type `slot` with the member functions
// expect: `take`, `came`, `waits` and `give`; see docs/reference/concepts.md
#include <raftkit/concepts/archetypes.hpp>
#include <raftkit/concepts/diagnose.hpp>

struct policies_name_a_bad_quota : raftkit::archetype::policies {
#ifndef FIXED
    int quota = 2;
#endif
};
static_assert(raftkit::detail::diagnose_policies<policies_name_a_bad_quota>::checked);
