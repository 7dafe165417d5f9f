#pragma once
// A file descriptor that a poller watches, with its readiness callback.

#include <raftkit/base/ordinal.hpp>

RAFTKIT_NAMESPACE_BEGIN

inline constexpr u32 poll_in = 1;     ///< Readable, or a connection awaits accept().
inline constexpr u32 poll_out = 2;    ///< Writable, or connect() has completed.
inline constexpr u32 poll_error = 4;  ///< Failed or hung up. This event is always reported.

/// The poller calls `ready` with the poll_ bits of the events that occurred on `fd`.
struct watcher {
    int fd = -1;
    void (*ready)(watcher&, u32 events) noexcept = nullptr;
};

RAFTKIT_NAMESPACE_END
