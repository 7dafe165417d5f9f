#pragma once
// Decides whether the bytes that a peer is sending prove that it is alive. On a slow link, a
// heartbeat or its reply can wait for seconds behind one large message.
//
// Such bytes only postpone elections and CheckQuorum. They may have been sent long ago, and they
// carry no ReadIndex round, so they must never confirm a read or extend a lease.

#include <raftkit/core/options.hpp>

RAFTKIT_NAMESPACE_BEGIN
namespace detail {

class link_activity {
public:
    /// A peer that sends less than this per election timeout is treated as failed.
    static constexpr u64 bytes_per_sign = 16U << 10;

    /// Counts `bytes` from a peer whose last complete Raft message arrived at `heard_at`. Returns
    /// true if they are a new sign of life.
    bool add(u64 bytes, instant now, instant heard_at, const core::options& options) noexcept {
        uncounted_bytes_ += bytes;
        if (uncounted_bytes_ < bytes_per_sign) return false;
        uncounted_bytes_ = 0;
        if (now >= heard_at + options.election_timeout_min * timeouts_max) return false;
        alive_at_ = now;
        return true;
    }
    /// Returns the time of the peer's last sign of life, including its message at `heard_at`.
    instant alive_at(instant heard_at) const noexcept { return std::max(heard_at, alive_at_); }

private:
    // A peer that completes no Raft message in this many election timeouts is treated as failed.
    static constexpr i64 timeouts_max = 30;

    u64 uncounted_bytes_ = 0;
    instant alive_at_{-(i64{1} << 62)};
};

}  // namespace detail
RAFTKIT_NAMESPACE_END
