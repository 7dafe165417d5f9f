#pragma once
// Calls the optional members of a Storage. Each function supplies the default for a storage that
// lacks the member, so the rest of the node does not have to detect it.

#include <optional>

#include <raftkit/concepts/storage.hpp>

RAFTKIT_NAMESPACE_BEGIN
namespace detail {

namespace storage_adapter {

template <class Storage>
bool has_space_for([[maybe_unused]] Storage& storage, [[maybe_unused]] u64 bytes) noexcept {
    if constexpr (need::storage_ready_for<Storage>) return bool(storage.ready_for(bytes));
    return true;
}

/// Starts writing the batches that the storage has gathered.
template <class Storage>
std::optional<persisted> flush([[maybe_unused]] Storage& storage) noexcept {
    if constexpr (need::storage_flush<Storage>) return storage.flush();
    return std::nullopt;
}

/// Returns true if flush() would block the calling thread until the disk has synced.
template <class Storage>
bool flush_blocks([[maybe_unused]] Storage& storage) noexcept {
    if constexpr (need::storage_flush_waits<Storage>) return storage.flush_waits();
    return false;
}

/// Runs the storage's periodic work, and returns when to call it again.
template <class Storage>
instant tick([[maybe_unused]] Storage& storage, [[maybe_unused]] instant now) noexcept {
    if constexpr (need::storage_tick<Storage>) return storage.tick(now);
    return never;
}

template <class Storage>
u64 prepare_failures([[maybe_unused]] Storage& storage) noexcept {
    if constexpr (need::storage_prepare_failures<Storage>) return storage.prepare_failures();
    return 0;
}

template <class Storage>
void limit_batches([[maybe_unused]] Storage& storage, [[maybe_unused]] u32 count) noexcept {
    if constexpr (need::storage_batches_max<Storage>) storage.batches_max(count);
}

/// Reads the node identity that is stored in the data directory. Fails with `not_found` if none is
/// stored, or if the storage lacks stored_identity().
template <class Storage>
result<identity> stored_identity([[maybe_unused]] Storage& storage) {
    if constexpr (need::storage_stored_identity<Storage>) return storage.stored_identity();
    return error{errc::not_found};
}

/// Adds the affected file and offset to `corruption`.
template <class Storage>
void locate([[maybe_unused]] Storage& storage, [[maybe_unused]] damage& corruption) {
    if constexpr (need::storage_locate<Storage>) storage.locate(corruption);
}

}  // namespace storage_adapter

}  // namespace detail
RAFTKIT_NAMESPACE_END
