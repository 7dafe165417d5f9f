// expect: raftkit: an image's optional `section` must be declared as `section_meta section()
// expect: const`; see docs/reference/concepts.md
#include <raftkit/concepts/archetypes.hpp>
#include <raftkit/concepts/diagnose.hpp>

struct part : raftkit::archetype::image {
#ifndef FIXED
    raftkit::section_meta section();
#endif
};
struct image_section_not_const : raftkit::archetype::state_machine {
    raftkit::result<part> capture();
};
static_assert(raftkit::detail::diagnose_state_machine<image_section_not_const>::checked);
