// expect: raftkit: exactly_once can't be around a machine that is durable by itself
#include <raftkit/concepts/archetypes.hpp>
#include <raftkit/exactly_once.hpp>

struct machine : raftkit::archetype::state_machine {
#ifndef FIXED
    raftkit::log_id durable_index() const noexcept;
#endif
};
static_assert(raftkit::exactly_once<machine>::takes_request_keys);
