#pragma once
// Compile-time messages for a type that is not a valid SnapshotStore, or has an invalid writer or
// reader (concepts/diagnose.hpp).

#include <raftkit/concepts/detail/diagnose/missing_adapter.hpp>
#include <raftkit/concepts/diagnose/optional.hpp>
#include <raftkit/concepts/diagnose/say.hpp>
#include <raftkit/concepts/snapshot_store.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace detail {

namespace lax {

template <class R>
concept manifest = requires(R& r) {
    { r.manifest() } -> std::same_as<const snapshot_manifest&>;
};
template <class W>
concept suspends = requires(W& w) { w.suspend(); };
template <class W>
concept is_timed = requires(W& w, duration time) { w.took(time); };

}  // namespace lax

namespace optional_in_store {
RAFTKIT_OPTIONAL("SnapshotStore", quarantine, quarantining_store,
                 "result<void> quarantine(snapshot_id)", Quarantine, quarantaine, quarentine);
RAFTKIT_OPTIONAL("SnapshotStore", free_bytes, measured_store, "result<u64> free_bytes()", freeBytes,
                 bytes_free, free_space);
RAFTKIT_OPTIONAL("SnapshotStore", stored_bytes, sized_store,
                 "u64 stored_bytes(const snapshot_manifest&) const noexcept", storedBytes,
                 bytes_stored, stored_size);
RAFTKIT_OPTIONAL("SnapshotStore", file_of, locating_store,
                 "std::string file_of(snapshot_id, u32 section)", fileOf, fileof, file_for);
RAFTKIT_OPTIONAL("SnapshotStore", forget_staged, forgetting_store, "result<void> forget_staged()",
                 forgetStaged, forget_stage, forget_staging);
RAFTKIT_OPTIONAL("SnapshotStore", leftover, need::store_leftover,
                 "result<reader> leftover(const snapshot_manifest&)", Leftover, leftOver,
                 left_over);
using all =
    optional_members<quarantine, free_bytes, stored_bytes, file_of, forget_staged, leftover>;
}  // namespace optional_in_store

namespace optional_in_writer {
RAFTKIT_OPTIONAL("SnapshotStore::writer", holds, knowing_writer,
                 "bool holds(u32 section, u64 offset, u64 bytes) const noexcept", Holds, hold,
                 holds_range);
RAFTKIT_OPTIONAL("SnapshotStore::writer", recheck, rechecking_writer, "result<u64> recheck()",
                 Recheck, reCheck, re_check);
RAFTKIT_OPTIONAL("SnapshotStore::writer", suspend, resumable_writer, "result<void> suspend()",
                 Suspend, suspends, supend);
RAFTKIT_OPTIONAL("SnapshotStore::writer", read_back, rereading_writer,
                 "result<void> read_back(u32 section, u64 offset, mutable_byte_span into)",
                 ReadBack, readBack, readback);
RAFTKIT_OPTIONAL("SnapshotStore::writer", took, timed_writer, "void took(duration) noexcept", Took,
                 tok, set_took);
using all = optional_members<holds, recheck, suspend, read_back, took>;
}  // namespace optional_in_writer

namespace optional_in_reader {
RAFTKIT_OPTIONAL("SnapshotStore::reader", digests, digesting_reader,
                 "result<void> digests(u32 section, u64 first, std::span<digest128> into)", Digests,
                 digest, chunk_digests);
RAFTKIT_OPTIONAL("SnapshotStore::reader", read_from_disk, doubting_reader,
                 "result<void> read_from_disk() noexcept", readFromDisk, read_from_disc, read_disk);
using all = optional_members<digests, read_from_disk>;
}  // namespace optional_in_reader

template <class W>
struct diagnose_snapshot_writer {
    RAFTKIT_SAY(std::movable<W>, "SnapshotStore::writer is not movable");
    RAFTKIT_SAY(need::writer_section<W>,
                "SnapshotStore::writer lacks `result<void> begin_section(const section_meta&)`");
    RAFTKIT_SAY(need::writer_chunk<W>,
                "SnapshotStore::writer lacks `result<void> write(const chunk&)`");
    RAFTKIT_SAY(need::writer_publishes<W>,
                "SnapshotStore::writer lacks `result<snapshot_manifest> publish()`");
    RAFTKIT_SAY(
        !lax::suspends<W> || !snapshot_writer<W> || resumable_writer<W>,
        "a SnapshotStore::writer with the optional `suspend` must declare all of `result<void> "
        "suspend()`, `result<u64> recheck()` and `bool holds(u32, u64, u64) const noexcept`");
    RAFTKIT_SAY(!lax::is_timed<W> || !snapshot_writer<W> || timed_writer<W>,
                "SnapshotStore::writer's optional `took` must be declared as `void took(duration) "
                "noexcept`");
    static_assert(check_near_misses<W>(optional_in_writer::all{}));
    static constexpr bool checked = true;
};
template <class R>
struct diagnose_snapshot_reader {
    RAFTKIT_SAY(std::movable<R>, "SnapshotStore::reader is not movable");
    RAFTKIT_SAY_BOTH(lax::manifest<R>, need::reader_manifest<R>, "SnapshotStore::reader",
                     "const snapshot_manifest& manifest()", "const noexcept");
    RAFTKIT_SAY(need::reader_chunk<R>,
                "SnapshotStore::reader lacks "
                "`result<chunk> read(u32 section, u64 offset, u32 bytes_max)`");
    static_assert(check_near_misses<R>(optional_in_reader::all{}));
    static constexpr bool checked = true;
};
template <class S>
concept names_writer = requires { typename S::writer; };
template <class S>
concept names_reader = requires { typename S::reader; };
template <class S>
constexpr bool check_store_writer() noexcept {
    if constexpr (names_writer<S>) return diagnose_snapshot_writer<typename S::writer>::checked;
    return true;
}
template <class S>
constexpr bool check_store_reader() noexcept {
    if constexpr (names_reader<S>) return diagnose_snapshot_reader<typename S::reader>::checked;
    return true;
}
template <class S>
struct diagnose_snapshot_store {
    static_assert(check_adapter < S, !names_writer<S> && !names_reader < S >> ());
    RAFTKIT_SAY(need::store_recover<S>,
                "SnapshotStore lacks `result<store_report> recover(const identity&)`");
    RAFTKIT_SAY(names_writer<S>, "SnapshotStore lacks the type `writer`");
    RAFTKIT_SAY(names_reader<S>, "SnapshotStore lacks the type `reader`");
    RAFTKIT_SAY(!names_writer<S> || need::store_create<S>,
                "SnapshotStore lacks `result<writer> create(const snapshot_manifest&)`");
    RAFTKIT_SAY(!names_reader<S> || need::store_opens<S>,
                "SnapshotStore lacks `result<reader> open(snapshot_id)`");
    RAFTKIT_SAY(need::store_lists<S>,
                "SnapshotStore lacks `result<std::vector<snapshot_manifest>> list()`");
    RAFTKIT_SAY(need::store_removes<S>, "SnapshotStore lacks `result<void> remove(snapshot_id)`");
    RAFTKIT_SAY(need::store_settles<S>, "SnapshotStore lacks `result<void> settle(snapshot_id)`");
    static_assert(check_store_writer<S>() && check_store_reader<S>());
    static_assert(check_near_misses<S>(optional_in_store::all{}));
    static constexpr bool checked = true;
};
// Checks that a store that the node owns is movable. This is separate from the other checks of a
// store, because a store that is only borrowed need not be movable.
template <class S>
struct diagnose_owned_store {
    RAFTKIT_SAY(std::is_move_constructible_v<S>,
                "SnapshotStore is not movable, but a node takes it by value; hold its immovable "
                "members in a std::unique_ptr");
    static constexpr bool checked = true;
};

}  // namespace detail

RAFTKIT_NAMESPACE_END
