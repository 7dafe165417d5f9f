#pragma once
// Compile-time messages for a type that is not a valid store of a byte_log.

#include <raftkit/concepts/detail/diagnose/storage.hpp>
#include <raftkit/concepts/diagnose/optional.hpp>
#include <raftkit/concepts/snapshot_store.hpp>
#include <raftkit/storage/byte_rows.hpp>

RAFTKIT_NAMESPACE_BEGIN
namespace byte_log::detail {

template <class Store>
concept has_get = requires(Store& rows, u64 key) {
    { rows.get(key) } -> need::gives<std::string>;
};
template <class Store>
concept has_commit = requires(Store& rows, const transaction& change) {
    { rows.commit(change) } -> need::gives<void>;
};
template <class Store>
concept has_bytes = requires(Store& rows) { rows.bytes(); };
template <class Store>
concept has_usable_bytes = requires(Store& rows, u64 size) { size = rows.bytes(); };
template <class Store>
concept checks_space = need::storage_ready_for<Store> || measured_store<Store>;

RAFTKIT_OPTIONAL("A store of bytes", free_bytes, measured_store, "result<u64> free_bytes()",
                 freeBytes, bytes_free, free_space);

template <class Store>
struct diagnose_store {
    RAFTKIT_SAY(has_get<Store>, "a store of bytes lacks `result<std::string> get(u64 key)`");
    RAFTKIT_SAY(has_commit<Store>,
                "a store of bytes lacks `result<void> commit(const byte_log::transaction&)`");
    RAFTKIT_SAY_OPTIONAL(!has_bytes<Store> || has_usable_bytes<Store>, "a byte store", "bytes",
                         "u64 bytes()");
    static constexpr bool checked = raftkit::detail::check_near_misses<Store>(
        raftkit::detail::optional_members<raftkit::detail::optional_in_storage::ready_for,
                                          free_bytes>{});
};

}  // namespace byte_log::detail
RAFTKIT_NAMESPACE_END
