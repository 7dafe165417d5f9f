// expect: raftkit: a pollable Transport has `template <class Sink> void drain(Sink&)`, but
#include <raftkit/concepts/archetypes.hpp>
#include <raftkit/concepts/diagnose.hpp>

using namespace raftkit;

struct own_transport : archetype::transport {
#ifdef FIXED
    void drain(auto&) noexcept;
#else
    void drain(auto&);
#endif
};
static_assert(detail::diagnose_transport<own_transport>::checked);
