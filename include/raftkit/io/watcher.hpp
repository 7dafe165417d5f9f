#pragma once
// A file descriptor that a poller watches, with its readiness callback.

#include <raftkit/base/ordinal.hpp>

RAFTKIT_NAMESPACE_BEGIN

/// The descriptor is readable, or a connection awaits accept().
inline constexpr u32 poll_in = 1;
inline constexpr u32 poll_out = 2;  ///< The descriptor is writable, or connect() has completed.
/// The descriptor has failed or was hung up. The poller reports this event even if it was not
/// requested.
inline constexpr u32 poll_error = 4;

/// The poller calls `ready` with the poll_ bits of the events that occurred on `fd`.
struct watcher {
    int fd = -1;
    void (*ready)(watcher&, u32 events) noexcept = nullptr;
};

RAFTKIT_NAMESPACE_END
