// expect: raftkit: Storage's optional `flush` is not
// expect: raftkit: Storage's optional `flush_waits` is not
// expect: raftkit: Storage's optional `tick` is not
// expect: raftkit: Storage's optional `ready_for` is not
// expect: raftkit: Storage's optional `prepare_failures` is not
// expect: raftkit: Storage's optional `stored_identity` is not
// expect: raftkit: Storage's optional `repair` is not
// expect: raftkit: Storage's optional `scrub` is not
#include <raftkit/concepts/archetypes.hpp>
#include <raftkit/concepts/diagnose.hpp>

using namespace raftkit;

struct own_storage : archetype::storage {
#ifdef FIXED
    // Not the documented signatures, but a node can use them.
    const persisted& flush();
    int flush_waits();
    instant tick(const instant&);
    result<void> ready_for(u64);
    u32 prepare_failures();
#else
    void flush();
    void flush_waits();
    duration tick(instant);
    void ready_for(u64);
    void prepare_failures();
    u64 stored_identity();
    bool repair(const identity&, completion_port, const log_base*, index_t);
    void scrub();
#endif
};
static_assert(detail::diagnose_storage<own_storage>::said);
