// expect: raftkit: each event handler of an observer must be declared as `void on(const Event&)
// expect: noexcept`; see docs/reference/concepts.md
#include <raftkit/concepts/archetypes.hpp>
#include <raftkit/concepts/diagnose.hpp>

struct observer_hook_not_noexcept {
#ifndef FIXED
    void on(const raftkit::committed&);
#else
    void on(const raftkit::committed&) noexcept;
#endif
};
static_assert(raftkit::detail::diagnose_observer<observer_hook_not_noexcept>::checked);
