// expect: raftkit: Policies has a policy under a name that the node ignores; name the member
// expect: `trigger`, `compaction`, `retention`, `throttle`, `conflict`, `corruption`, `observer`,
// expect: `quota` or `archive`; see docs/reference/concepts.md
#include <raftkit/concepts/detail/diagnose/policies.hpp>
#include <raftkit/policy/defaults.hpp>

struct rules : raftkit::default_policies {
#ifdef FIXED
    raftkit::trigger::entries trigger{};
#else
    raftkit::trigger::entries triger{};
#endif
};
static_assert(raftkit::detail::diagnose_policies<rules>::checked);
