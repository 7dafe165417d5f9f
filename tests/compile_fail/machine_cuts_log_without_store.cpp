// expect: raftkit: a StateMachine with `cuts_log_at_durable_index` needs a SnapshotStore
#include <raftkit/concepts/archetypes.hpp>
#include <raftkit/concepts/together.hpp>
#include <raftkit/snapshot/store/none.hpp>

struct machine : raftkit::archetype::state_machine {
    raftkit::log_id durable_index() const noexcept;
#ifndef FIXED
    static constexpr bool cuts_log_at_durable_index = true;
#endif
};
struct rules {};
static_assert(raftkit::detail::diagnose_together<machine, raftkit::no_snapshots, rules>::checked);
