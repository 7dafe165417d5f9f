// expect: raftkit: an image's optional `at` must be declared as `log_id at() const noexcept`; see
// expect: docs/reference/concepts.md
#include <raftkit/concepts/archetypes.hpp>
#include <raftkit/concepts/diagnose.hpp>

struct part : raftkit::archetype::image {
#ifndef FIXED
    raftkit::log_id at() const;
#endif
};
struct image_at_not_noexcept : raftkit::archetype::state_machine {
    raftkit::result<part> capture();
};
static_assert(raftkit::detail::diagnose_state_machine<image_at_not_noexcept>::checked);
