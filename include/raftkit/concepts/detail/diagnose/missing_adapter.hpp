#pragma once
// Compile-time messages for a type that becomes a component only through an adapter. Instantiate
// them only for a type that has already been rejected, because a valid component may have members
// with the same names.

#include <raftkit/concepts/codec.hpp>
#include <raftkit/concepts/diagnose/say.hpp>
#include <raftkit/concepts/object_client.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace detail {

template <class T>
struct diagnose_missing_adapter {
    static constexpr bool is_object_client = need::client_puts<T> || need::client_lists<T>;
    RAFTKIT_SAY(!is_object_client,
                "an object client is not a SnapshotStore; wrap it in object_snapshots<Client>");
    RAFTKIT_SAY(
        is_object_client || !requires { &T::commit; },
        "a store of bytes is not a Storage; wrap it in byte_log::threaded<Store> or "
        "byte_log::adapter<Store>");
    RAFTKIT_SAY(
        !need::codec_encodes<T>,
        "a codec is not a SnapshotStore; wrap a store and the codec in coded<Store, Codec>");
    RAFTKIT_SAY(
        !requires { &T::dial; },
        "a network is not a Transport; wrap it in byte_stream::adapter(network)");
    RAFTKIT_SAY(!need::cipher_seals<T>,
                "a cipher is not a SnapshotStore; use coded<Store, codec::sealed<Cipher>>");
    RAFTKIT_SAY(
        !requires(T& pointer) { *pointer; },
        "a node takes its components and policies by value; pass the object instead of a "
        "pointer, a result or an optional");
    static constexpr bool checked = true;
};

// Applies those messages if `Rejected` is true.
template <class T, bool Rejected>
constexpr bool check_adapter() noexcept {
    if constexpr (Rejected) return diagnose_missing_adapter<T>::checked;
    return true;
}

}  // namespace detail

RAFTKIT_NAMESPACE_END
