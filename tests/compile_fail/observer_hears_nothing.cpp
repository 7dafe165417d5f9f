// expect: raftkit: an observer handles no event; it needs `void on(const Event&) noexcept` for at
// expect: least one event type; see docs/reference/concepts.md
#include <raftkit/concepts/archetypes.hpp>
#include <raftkit/concepts/diagnose.hpp>

struct observer_hears_nothing {
#ifndef FIXED
    void on(const raftkit::persisted&) noexcept;  // a completion, no event
#else
    void on(const raftkit::committed&) noexcept;
#endif
};
static_assert(raftkit::detail::diagnose_observer<observer_hears_nothing>::checked);
