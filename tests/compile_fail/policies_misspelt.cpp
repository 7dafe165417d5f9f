// expect: raftkit: Policies has a policy under a name that no node reads
#include <raftkit/concepts/diagnose/policies.hpp>
#include <raftkit/policy/defaults.hpp>

struct rules : raftkit::default_policies {
#ifdef FIXED
    raftkit::trigger::entries trigger{};
#else
    raftkit::trigger::entries triger{};
#endif
};
static_assert(raftkit::detail::diagnose_policies<rules>::said);
