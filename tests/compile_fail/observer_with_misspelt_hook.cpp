// expect: raftkit: an observer handles no event; it needs `void on(const Event&) noexcept` for at
// expect: least one event type; see docs/reference/concepts.md
#include <raftkit/concepts/archetypes.hpp>
#include <raftkit/concepts/diagnose.hpp>

struct observer_with_misspelt_hook {
#ifndef FIXED
    void on_committed(const raftkit::committed&) noexcept;
#else
    void on(const raftkit::committed&) noexcept;
#endif
};
static_assert(raftkit::detail::diagnose_observer<observer_with_misspelt_hook>::checked);
