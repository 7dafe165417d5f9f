#pragma once
// ObjectClient: access to named objects in a bucket, a database or a directory, from which
// object_snapshots makes a SnapshotStore. Calls may block, and must not throw. One thread uses a
// client at a time, but its copies share the objects and may be used concurrently.
//
// - put() replaces the whole object atomically, and returns success only when the new bytes are
//   durable, because the node then compacts its log. An object may be empty.
// - erase() returns success only when the object is durably gone. A missing object is no error.
// - A put() or erase() that failed with `io` or `timed_out` may still take effect, but never
//   partially.
// - get() reflects every put() and erase() that has succeeded, in any copy. It returns fewer bytes
//   than requested only at the end of the object, and 0 at or beyond the end. It fails with
//   `not_found` only if the object does not exist.
// - list() returns names that begin with `prefix` and are greater than `after`, in byte order. It
//   may return any number of the first such names, but none only if there are none. A listing may
//   lag behind put() and erase() for a while.
// - A failed read, a partial response or a proxy's response is `io`. It is never `not_found`, a
//   short object or an empty listing, because the store would then delete data that it needs.
// - The optional free_bytes() returns the space that put() can still use.
//
// Names consist of letters, digits and `-_./`, and have at most object_name_bytes_max bytes.

#include <concepts>
#include <string>
#include <vector>

#include <raftkit/base/bytes.hpp>
#include <raftkit/concepts/needs.hpp>

RAFTKIT_NAMESPACE_BEGIN

inline constexpr u32 object_name_bytes_max = 1024;

constexpr bool is_object_name(std::string_view name) noexcept {
    for (const char each : name) {
        const bool letter = (each >= 'a' && each <= 'z') || (each >= 'A' && each <= 'Z');
        const bool other = (each >= '-' && each <= '9') || each == '_';  // - . / and digits
        if (!letter && !other) return false;
    }
    return !name.empty() && name.size() <= object_name_bytes_max;
}

namespace need {

template <class C>
concept client_puts = requires(C& c, const std::string& name, byte_span bytes) {
    { c.put(name, bytes) } -> gives<void>;
};
template <class C>
concept client_gets = requires(C& c, const std::string& name, u64 offset, mutable_byte_span into) {
    { c.get(name, offset, into) } -> gives<u64>;
};
template <class C>
concept client_lists = requires(C& c, const std::string& prefix, const std::string& after) {
    { c.list(prefix, after) } -> gives<std::vector<std::string>>;
};
template <class C>
concept client_erases = requires(C& c, const std::string& name) {
    { c.erase(name) } -> gives<void>;
};

}  // namespace need

template <class C>
concept object_client = std::copyable<C> && need::client_puts<C> && need::client_gets<C> &&
                        need::client_lists<C> && need::client_erases<C>;

RAFTKIT_NAMESPACE_END
