// expect: raftkit: discard_snapshots is only for tests, because the node could not send or install
// expect: a snapshot, or restart from one; to use it in a test, add `static constexpr bool
// expect: discards_snapshots = true` to the Policies
#include <raftkit/concepts/archetypes.hpp>
#include <raftkit/concepts/together.hpp>
#include <raftkit/snapshot/store/discard.hpp>

struct rules : raftkit::archetype::policies {
#ifdef FIXED
    static constexpr bool discards_snapshots = true;
#endif
};
static_assert(raftkit::detail::diagnose_together<raftkit::archetype::state_machine,
                                                 raftkit::discard_snapshots, rules>::checked);
