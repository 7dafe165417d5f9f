#pragma once
// Compile-time messages for a type that is not a valid Storage (concepts/diagnose.hpp).

#include <raftkit/concepts/detail/diagnose/missing_adapter.hpp>
#include <raftkit/concepts/diagnose/optional.hpp>
#include <raftkit/concepts/diagnose/say.hpp>
#include <raftkit/concepts/storage.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace detail {

namespace lax {

template <class S>
concept persist = requires(S& s, const persist_batch& b) {
    { s.persist(b) } -> std::same_as<persisted>;
};
template <class S>
concept load = requires(S& s, load_request r) {
    { s.load(r) } -> std::same_as<void>;
};
template <class S>
concept compact = requires(S& s, const log_base& b) {
    { s.compact(b) } -> std::same_as<void>;
};
template <class S>
concept storage_flush = requires(S& s) { s.flush(); };
template <class S>
concept storage_flush_waits = requires(S& s) { s.flush_waits(); };
template <class S>
concept storage_tick = requires(S& s, instant now) { s.tick(now); };
template <class S>
concept storage_ready_for = requires(S& s, u64 bytes) { s.ready_for(bytes); };
template <class S>
concept storage_prepare_failures = requires(S& s) { s.prepare_failures(); };
template <class S>
concept storage_stored_identity = requires(S& s) { s.stored_identity(); };
template <class S>
concept storage_repair =
    requires(S& s, const identity& who) { s.repair(who, completion_port{}, nullptr, index_t{}); };
template <class S>
concept storage_scrub = requires(S& s) { s.scrub(); };

}  // namespace lax

namespace optional_in_storage {
RAFTKIT_OPTIONAL("Storage", flush, need::storage_flush, "persisted flush() noexcept", Flush, flsuh,
                 flush_all);
RAFTKIT_OPTIONAL("Storage", flush_waits, need::storage_flush_waits,
                 "bool flush_waits() const noexcept", flushWaits, flush_wait, flush_blocks);
RAFTKIT_OPTIONAL("Storage", tick, need::storage_tick, "instant tick(instant now) noexcept", Tick,
                 ticks, on_tick);
RAFTKIT_OPTIONAL("Storage", ready_for, need::storage_ready_for,
                 "bool ready_for(u64 bytes) const noexcept", readyFor, readyfor, is_ready_for);
RAFTKIT_OPTIONAL("Storage", batches_max, need::storage_batches_max,
                 "void batches_max(u32 count) noexcept", batchesMax, batch_max, max_batches);
RAFTKIT_OPTIONAL("Storage", prepare_failures, need::storage_prepare_failures,
                 "u64 prepare_failures() const noexcept", prepareFailures, prepare_failure,
                 prepare_failed);
RAFTKIT_OPTIONAL("Storage", stored_identity, need::storage_stored_identity,
                 "result<identity> stored_identity()", storedIdentity, stored_id, stored_identiy);
RAFTKIT_OPTIONAL("Storage", locate, need::storage_locate, "void locate(damage& found)", Locate,
                 locates, locate_damage);
RAFTKIT_OPTIONAL("Storage", repair, need::storage_repair,
                 "result<recovered_log> repair(const identity&, completion_port, const log_base* "
                 "snapshot, index_t reaches)",
                 Repair, repairs, repair_log);
RAFTKIT_OPTIONAL("Storage", scrub, need::storage_scrub, "Scrubber scrub()", Scrub, scrubber,
                 scrub_log);
RAFTKIT_OPTIONAL("Storage", shed_superseded, need::storage_shed_superseded,
                 "void shed_superseded() noexcept", shedSuperseded, shed_superceded,
                 shed_supersede);
RAFTKIT_OPTIONAL("Storage", holds_superseded, need::storage_holds_superseded,
                 "bool holds_superseded() const noexcept", holdsSuperseded, holds_superceded,
                 hold_superseded);
using all =
    optional_members<flush, flush_waits, tick, ready_for, batches_max, prepare_failures,
                     stored_identity, locate, repair, scrub, shed_superseded, holds_superseded>;
}  // namespace optional_in_storage

template <class S>
struct diagnose_optional_in_storage {
    RAFTKIT_SAY_OPTIONAL(!lax::storage_flush<S> || need::storage_flush<S>, "Storage", "flush",
                         "persisted flush() noexcept");
    RAFTKIT_SAY_OPTIONAL(!lax::storage_flush_waits<S> || need::storage_flush_waits<S>, "Storage",
                         "flush_waits", "bool flush_waits() const noexcept");
    RAFTKIT_SAY_OPTIONAL(!lax::storage_tick<S> || need::storage_tick<S>, "Storage", "tick",
                         "instant tick(instant now) noexcept");
    RAFTKIT_SAY_OPTIONAL(!lax::storage_ready_for<S> || need::storage_ready_for<S>, "Storage",
                         "ready_for", "bool ready_for(u64 bytes) const noexcept");
    RAFTKIT_SAY_OPTIONAL(!lax::storage_prepare_failures<S> || need::storage_prepare_failures<S>,
                         "Storage", "prepare_failures", "u64 prepare_failures() const noexcept");
    RAFTKIT_SAY_OPTIONAL(!lax::storage_stored_identity<S> || need::storage_stored_identity<S>,
                         "Storage", "stored_identity", "result<identity> stored_identity()");
    RAFTKIT_SAY_OPTIONAL(!lax::storage_repair<S> || need::storage_repair<S>, "Storage", "repair",
                         "result<recovered_log> repair(const identity&, completion_port, const "
                         "log_base* snapshot, index_t reaches)");
    RAFTKIT_SAY_OPTIONAL(!lax::storage_scrub<S> || need::storage_scrub<S>, "Storage", "scrub",
                         "Scrubber scrub()` with `result<log_scrubbed> Scrubber::step()");
    static_assert(check_near_misses<S>(optional_in_storage::all{}));
    static constexpr bool checked = true;
};
template <class S>
struct diagnose_storage {
    static_assert(check_adapter < S, !need::storage_open<S> && !lax::persist < S >> ());
    RAFTKIT_SAY(need::storage_open<S>,
                "Storage lacks `result<recovered_log> open(const identity&, completion_port)`");
    RAFTKIT_SAY_BOTH(lax::persist<S>, need::storage_persist<S>, "Storage",
                     "persisted persist(const persist_batch&)", "noexcept");
    RAFTKIT_SAY_BOTH(lax::load<S>, need::storage_load<S>, "Storage", "void load(load_request)",
                     "noexcept");
    RAFTKIT_SAY_BOTH(lax::compact<S>, need::storage_compact<S>, "Storage",
                     "void compact(const log_base&)", "noexcept");
    RAFTKIT_SAY_BOTH(lax::close<S>, need::storage_close<S>, "Storage", "void close()", "noexcept");
    RAFTKIT_SAY(std::is_move_constructible_v<S>,
                "Storage is not movable, but a node takes it by value; hold its immovable members "
                "in a std::unique_ptr");
    static_assert(diagnose_optional_in_storage<S>::checked);
    static constexpr bool checked = true;
};

}  // namespace detail

RAFTKIT_NAMESPACE_END
