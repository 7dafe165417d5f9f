#pragma once
// Compile-time messages for a type that is not a valid object client (concepts/diagnose.hpp).

#include <raftkit/concepts/detail/diagnose/snapshot_store.hpp>
#include <raftkit/concepts/diagnose/optional.hpp>
#include <raftkit/concepts/diagnose/say.hpp>
#include <raftkit/concepts/object_client.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace detail {

namespace optional_in_client {
RAFTKIT_OPTIONAL("An object client", free_bytes, measured_store, "result<u64> free_bytes()",
                 freeBytes, bytes_free, free_space);
}  // namespace optional_in_client

template <class C>
struct diagnose_object_client {
    RAFTKIT_SAY(
        std::copyable<C>,
        "an object client must be copyable, because each snapshot reader gets its own copy");
    RAFTKIT_SAY(need::client_puts<C>,
                "an object client lacks `result<void> put(const std::string& name, byte_span)`");
    RAFTKIT_SAY(need::client_gets<C>,
                "an object client lacks "
                "`result<u64> get(const std::string& name, u64 offset, mutable_byte_span into)`");
    RAFTKIT_SAY(need::client_lists<C>,
                "an object client lacks `result<std::vector<std::string>> "
                "list(const std::string& prefix, const std::string& after)`");
    RAFTKIT_SAY(need::client_erases<C>,
                "an object client lacks `result<void> erase(const std::string& name)`");
    static constexpr bool checked =
        check_near_misses<C>(optional_members<optional_in_client::free_bytes>{});
};

}  // namespace detail

RAFTKIT_NAMESPACE_END
