#pragma once
// Calls the optional members of a Storage that several objects of the node need. Each function
// supplies the default for a storage that lacks the member. An optional member with a single caller
// is detected by that caller.

#include <raftkit/concepts/storage.hpp>

RAFTKIT_NAMESPACE_BEGIN
namespace detail {

namespace storage_adapter {

template <class Storage>
void limit_batches([[maybe_unused]] Storage& storage, [[maybe_unused]] u32 count) noexcept {
    if constexpr (need::storage_batches_max<Storage>) storage.batches_max(count);
}

/// Returns a function that checks whether the log leaves a number of bytes free for snapshots.
/// The log should try to leave `wanted` bytes. Without snapshot_space(), the space for snapshots is
/// taken to be the space for entries.
template <class Storage>
auto snapshot_fits([[maybe_unused]] Storage& storage, [[maybe_unused]] u64 wanted) noexcept {
    if constexpr (need::storage_snapshot_space<Storage>) {
        return [space = storage.snapshot_space(wanted)](u64 bytes) { return bytes <= space; };
    } else if constexpr (need::storage_ready_for<Storage>) {
        return [&storage](u64 bytes) { return bool(storage.ready_for(bytes)); };
    } else {
        return [](u64 /*bytes*/) { return true; };
    }
}

/// Reads the node identity that is stored in the data directory. Fails with `not_found` if none is
/// stored, or if the storage lacks stored_identity().
template <class Storage>
result<identity> stored_identity([[maybe_unused]] Storage& storage) {
    if constexpr (need::storage_stored_identity<Storage>) return storage.stored_identity();
    return error{errc::not_found};
}

}  // namespace storage_adapter

}  // namespace detail
RAFTKIT_NAMESPACE_END
