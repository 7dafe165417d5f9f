// expect: raftkit: a throttle's optional `log_synced` must be declared as `void log_synced(duration
// expect: took, instant now) noexcept`; see docs/reference/concepts.md
#include <raftkit/concepts/archetypes.hpp>
#include <raftkit/concepts/diagnose.hpp>

struct throttle_log_synced_not_noexcept : raftkit::archetype::throttle {
#ifndef FIXED
    void log_synced(raftkit::duration took, raftkit::instant now);
#endif
};
static_assert(raftkit::detail::diagnose_throttle<throttle_log_synced_not_noexcept>::checked);
