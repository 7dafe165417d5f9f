// expect: raftkit: a durable state machine, or one whose images define `at`, needs
// expect: `commit_batch` and `load_records` inside exactly_once; see
// expect: docs/guides/state-machines.md
#include <raftkit/concepts/archetypes.hpp>
#include <raftkit/exactly_once.hpp>

struct machine : raftkit::archetype::state_machine {
#ifndef FIXED
    raftkit::log_id durable_index() const noexcept;
#endif
};
static_assert(raftkit::exactly_once<machine>::takes_request_keys);
