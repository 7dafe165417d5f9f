// expect: raftkit: a restore writer (the result of `restore`) lacks `result<void> write(const
// expect: chunk&)`; see docs/reference/concepts.md
#include <raftkit/concepts/archetypes.hpp>
#include <raftkit/concepts/diagnose.hpp>

struct part : raftkit::archetype::restore_writer {
#ifndef FIXED
    int write = 0;
#endif
};
struct restore_writer_lacks_write : raftkit::archetype::state_machine {
    raftkit::result<part> restore(const raftkit::snapshot_meta&);
};
static_assert(raftkit::detail::diagnose_state_machine<restore_writer_lacks_write>::checked);
