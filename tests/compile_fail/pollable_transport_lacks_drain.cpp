// expect: raftkit: a pollable Transport lacks `template <class Sink> void drain(Sink&) noexcept`;
// expect: see docs/reference/concepts.md
#include <raftkit/concepts/archetypes.hpp>
#include <raftkit/concepts/diagnose.hpp>

struct pollable_transport_lacks_drain : raftkit::archetype::pollable_transport {
#ifndef FIXED
    int drain = 0;
#endif
};
static_assert(
    raftkit::detail::diagnose_pollable_transport<pollable_transport_lacks_drain>::checked);
