// expect: raftkit: exactly_once cannot wrap a durable state machine, or one whose images define
// expect: `at`; store a once::table in the state machine's own transactions instead; see
// expect: docs/guides/exactly-once.md
#include <raftkit/concepts/archetypes.hpp>
#include <raftkit/exactly_once.hpp>

struct machine : raftkit::archetype::state_machine {
#ifndef FIXED
    raftkit::log_id durable_index() const noexcept;
#endif
};
static_assert(raftkit::exactly_once<machine>::takes_request_keys);
