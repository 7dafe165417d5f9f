// warning: raftkit: Storage has a function that resembles the optional `instant tick(instant now)
// warning: noexcept`, but its name or signature differs, so the node never calls it. Correct the
// warning: function, or make it private if it is unrelated; see docs/reference/concepts.md
// warning: raftkit: Storage has a function that resembles the optional `bool ready_for(u64 bytes)
// warning: const noexcept`, but its name or signature differs, so the node never calls it. Correct
// warning: the function, or make it private if it is unrelated; see docs/reference/concepts.md
// warning: raftkit: Transport has a function that resembles the optional `void know(node_id peer,
// warning: u64 incarnation) noexcept`, but its name or signature differs, so the node never calls
// warning: it. Correct the function, or make it private if it is unrelated; see
// warning: docs/reference/concepts.md
// warning: raftkit: Transport has a function that resembles the optional `void flush() noexcept`,
// warning: but its name or signature differs, so the node never calls it. Correct the function, or
// warning: make it private if it is unrelated; see docs/reference/concepts.md
// warning: raftkit: SnapshotStore has a function that resembles the optional `result<u64>
// warning: free_bytes()`, but its name or signature differs, so the node never calls it. Correct
// warning: the function, or make it private if it is unrelated; see docs/reference/concepts.md
// warning: raftkit: SnapshotStore::writer has a function that resembles the optional `bool
// warning: holds(u32 section, u64 offset, u64 bytes) const noexcept`, but its name or signature
// warning: differs, so the node never calls it. Correct the function, or make it private if it is
// warning: unrelated; see docs/reference/concepts.md
// warning: raftkit: SnapshotStore::reader has a function that resembles the optional `result<void>
// warning: read_from_disk() noexcept`, but its name or signature differs, so the node never calls
// warning: it. Correct the function, or make it private if it is unrelated; see
// warning: docs/reference/concepts.md
// warning: raftkit: Policies has an executor whose name looks like a misspelling of `apply_on` or
// warning: `work_on`, so the node ignores it. Correct the name, or choose a clearly different name
// warning: if the executor is for your own jobs; see docs/reference/concepts.md
#include <raftkit/concepts/archetypes.hpp>
#include <raftkit/concepts/diagnose.hpp>
#include <raftkit/policy/defaults.hpp>

using namespace raftkit;

struct own_storage : archetype::storage {
#ifdef FIXED
    bool ready_for(u64);
    bool readyFor(u64);  // NOLINT(readability-identifier-naming): the misspelling is the test.

private:
    void tick();
#else
    void tick();
    bool readyFor(u64);
#endif
};
static_assert(detail::diagnose_storage<own_storage>::checked);

struct own_transport : archetype::transport {
#ifndef FIXED
    void know(node_id);
    void Flush();
#endif
};
static_assert(detail::diagnose_transport<own_transport>::checked);

struct own_snapshot_store : archetype::snapshot_store {
#ifndef FIXED
    u64 free_bytes();
#endif
};
static_assert(detail::diagnose_snapshot_store<own_snapshot_store>::checked);

struct own_snapshot_writer : archetype::snapshot_writer {
#ifndef FIXED
    bool holds(u32, u64, u64);
#endif
};
static_assert(detail::diagnose_snapshot_writer<own_snapshot_writer>::checked);

struct own_snapshot_reader : archetype::snapshot_reader {
#ifndef FIXED
    result<void> read_from_disk();
#endif
};
static_assert(detail::diagnose_snapshot_reader<own_snapshot_reader>::checked);

struct own_policies : default_policies {
#ifdef FIXED
    inline_executor apply_on, for_my_jobs;
    int work_in;
#else
    inline_executor applyOn;
#endif
};
static_assert(detail::diagnose_policies<own_policies>::checked);
