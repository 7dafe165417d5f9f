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
