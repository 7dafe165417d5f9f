// expect: raftkit: Storage's optional `flush` must be declared as `persisted flush() noexcept`; see
// expect: docs/reference/concepts.md
// expect: raftkit: Storage's optional `flush_waits` must be declared as `bool flush_waits() const
// expect: noexcept`; see docs/reference/concepts.md
// expect: raftkit: Storage's optional `tick` must be declared as `instant tick(instant now)
// expect: noexcept`; see docs/reference/concepts.md
// expect: raftkit: Storage's optional `ready_for` must be declared as `bool ready_for(u64 bytes)
// expect: const noexcept`; see docs/reference/concepts.md
// expect: raftkit: Storage's optional `prepare_failures` must be declared as `u64
// expect: prepare_failures() const noexcept`; see docs/reference/concepts.md
// expect: raftkit: Storage's optional `stored_identity` must be declared as `result<identity>
// expect: stored_identity()`; see docs/reference/concepts.md
// expect: raftkit: Storage's optional `repair` must be declared as `result<recovered_log>
// expect: repair(const identity&, completion_port, const log_base* snapshot, index_t reaches)`; see
// expect: docs/reference/concepts.md
// expect: raftkit: Storage's optional `scrub` must be declared as `Scrubber scrub()` with
// expect: `result<log_scrubbed> Scrubber::step()`; see docs/reference/concepts.md
#include <raftkit/concepts/archetypes.hpp>
#include <raftkit/concepts/diagnose.hpp>

using namespace raftkit;

#ifdef FIXED
struct usable : archetype::storage {
    // These signatures differ from the documented ones, but a node can use them.
    const persisted& flush();
    int flush_waits();
    instant tick(const instant&);
    result<void> ready_for(u64);
    u32 prepare_failures();
};
static_assert(detail::diagnose_storage<usable>::checked);
#else
struct bad_flush : archetype::storage {
    void flush();
};
static_assert(detail::diagnose_storage<bad_flush>::checked);
struct bad_flush_waits : archetype::storage {
    void flush_waits();
};
static_assert(detail::diagnose_storage<bad_flush_waits>::checked);
struct bad_tick : archetype::storage {
    duration tick(instant);
};
static_assert(detail::diagnose_storage<bad_tick>::checked);
struct bad_ready_for : archetype::storage {
    void ready_for(u64);
};
static_assert(detail::diagnose_storage<bad_ready_for>::checked);
struct bad_prepare_failures : archetype::storage {
    void prepare_failures();
};
static_assert(detail::diagnose_storage<bad_prepare_failures>::checked);
struct bad_stored_identity : archetype::storage {
    u64 stored_identity();
};
static_assert(detail::diagnose_storage<bad_stored_identity>::checked);
struct bad_repair : archetype::storage {
    bool repair(const identity&, completion_port, const log_base*, index_t);
};
static_assert(detail::diagnose_storage<bad_repair>::checked);
struct bad_scrub : archetype::storage {
    void scrub();
};
static_assert(detail::diagnose_storage<bad_scrub>::checked);
#endif
