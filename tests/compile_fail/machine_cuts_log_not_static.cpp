// expect: raftkit: StateMachine's optional `cuts_log_at_durable_index` must be a `static constexpr
// expect: bool`, and requires `log_id durable_index() const noexcept`; see
// expect: docs/reference/concepts.md
#include <raftkit/concepts/archetypes.hpp>
#include <raftkit/concepts/diagnose.hpp>

struct machine : raftkit::archetype::state_machine {
    raftkit::log_id durable_index() const noexcept;
#ifdef FIXED
    static constexpr bool cuts_log_at_durable_index = true;
#else
    bool cuts_log_at_durable_index = true;
#endif
};
static_assert(raftkit::detail::diagnose_state_machine<machine>::checked);
