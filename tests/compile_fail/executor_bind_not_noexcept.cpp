// expect: raftkit: an executor's optional `bind` must be declared as `void bind(completion_port)
// expect: noexcept`; see docs/reference/concepts.md
#include <raftkit/concepts/archetypes.hpp>
#include <raftkit/concepts/diagnose.hpp>

struct executor_bind_not_noexcept : raftkit::archetype::executor {
#ifndef FIXED
    void bind(raftkit::completion_port);
#endif
};
static_assert(raftkit::detail::diagnose_executor<executor_bind_not_noexcept>::checked);
