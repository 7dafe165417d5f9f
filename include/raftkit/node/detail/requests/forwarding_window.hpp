#pragma once
// Limits the bytes that a follower has forwarded to its leader without an answer. The limit bounds
// the memory of both nodes, and the time that a heartbeat's reply waits behind forwarded commands.

#include <raftkit/core/note.hpp>
#include <raftkit/core/options.hpp>

RAFTKIT_NAMESPACE_BEGIN
namespace detail {

class forwarding_window {
public:
    /// Adds an attempt of `bytes`, or returns false if it must wait. An attempt that is larger than
    /// the window travels alone.
    bool try_add(u64 bytes) noexcept {
        if (!empty() && bytes_ + bytes > bytes_max) return false;
        bytes_ += bytes;
        if (is_large_payload(bytes)) large_bytes_ += bytes;
        return true;
    }
    void remove(u64 bytes) noexcept {
        RAFTKIT_ASSERT(bytes <= bytes_);
        bytes_ -= bytes;
        if (is_large_payload(bytes)) large_bytes_ -= bytes;
    }

    bool empty() const noexcept { return bytes_ == 0; }
    bool has_large_attempt() const noexcept { return large_bytes_ != 0; }
    /// Returns the time to allow for the large attempts on a slow link. The response times of small
    /// commands do not predict it, and an early retry would add a second copy to the link and log.
    duration transfer_time(const core::options& options) const noexcept {
        constexpr i64 kib_per_timeout = 512;
        return options.election_timeout_min / kib_per_timeout *
               static_cast<i64>(large_bytes_ >> 10);
    }

private:
    static constexpr u64 bytes_max = 4U << 20;

    u64 bytes_ = 0, large_bytes_ = 0;
};

}  // namespace detail
RAFTKIT_NAMESPACE_END
