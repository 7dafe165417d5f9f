// expect: raftkit: Transport's optional `attach` must be declared as `result<void>
// expect: attach(poller&)`; see docs/reference/concepts.md
#include <raftkit/concepts/archetypes.hpp>
#include <raftkit/concepts/diagnose.hpp>

using namespace raftkit;

struct own_pollable_transport : archetype::pollable_transport {
#ifndef FIXED
    void attach(poller&);
#endif
};
static_assert(detail::diagnose_transport<own_pollable_transport>::checked);
