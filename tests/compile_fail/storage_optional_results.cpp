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

#ifdef FIXED
struct usable : archetype::storage {
    // Not the documented signatures, but a node can use them.
    const persisted& flush();
    int flush_waits();
    instant tick(const instant&);
    result<void> ready_for(u64);
    u32 prepare_failures();
};
static_assert(detail::diagnose_storage<usable>::said);
#else
struct bad_flush : archetype::storage {
    void flush();
};
static_assert(detail::diagnose_storage<bad_flush>::said);
struct bad_flush_waits : archetype::storage {
    void flush_waits();
};
static_assert(detail::diagnose_storage<bad_flush_waits>::said);
struct bad_tick : archetype::storage {
    duration tick(instant);
};
static_assert(detail::diagnose_storage<bad_tick>::said);
struct bad_ready_for : archetype::storage {
    void ready_for(u64);
};
static_assert(detail::diagnose_storage<bad_ready_for>::said);
struct bad_prepare_failures : archetype::storage {
    void prepare_failures();
};
static_assert(detail::diagnose_storage<bad_prepare_failures>::said);
struct bad_stored_identity : archetype::storage {
    u64 stored_identity();
};
static_assert(detail::diagnose_storage<bad_stored_identity>::said);
struct bad_repair : archetype::storage {
    bool repair(const identity&, completion_port, const log_base*, index_t);
};
static_assert(detail::diagnose_storage<bad_repair>::said);
struct bad_scrub : archetype::storage {
    void scrub();
};
static_assert(detail::diagnose_storage<bad_scrub>::said);
#endif
