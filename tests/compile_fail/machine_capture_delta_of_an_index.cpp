// expect: raftkit: StateMachine's optional `capture_delta` must be declared as `result<Image>
// expect: capture_delta(const Image&)`, where Image is the image type of `capture` and has
// expect: `section_meta section() const`; see docs/reference/concepts.md
#include <raftkit/concepts/archetypes.hpp>
#include <raftkit/concepts/diagnose.hpp>

struct machine_capture_delta_of_an_index : raftkit::archetype::incremental_machine {
#ifndef FIXED
    raftkit::result<raftkit::archetype::sectioned_image> capture_delta(raftkit::index_t since);
#endif
};
static_assert(raftkit::detail::diagnose_state_machine<machine_capture_delta_of_an_index>::checked);
