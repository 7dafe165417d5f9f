#pragma once
// Derives a retry timeout from measured response times, in the way that TCP derives its
// retransmission timeout (RFC 6298).

#include <algorithm>

#include <raftkit/core/options.hpp>

RAFTKIT_NAMESPACE_BEGIN
namespace detail {

class response_timer {
public:
    /// Records the time between a request's first attempt and its response. If the response answers
    /// a retry, the sample is too long, which only makes later retries more cautious.
    void add_sample(duration took, const core::options& options) noexcept {
        took = std::clamp(took, nanoseconds(1), options.election_timeout_max);
        if (mean_.ns == 0) {
            mean_ = took;
            deviation_ = took / 2;
            return;
        }
        const duration difference = took > mean_ ? took - mean_ : mean_ - took;
        deviation_ = deviation_ + (difference - deviation_) / 4;
        mean_ = mean_ + (took - mean_) / 8;
    }

    /// Returns how long to wait for the response to a first attempt. Without a sample that is the
    /// election timeout, which exceeds the round-trip time of every working cluster.
    duration timeout(const core::options& options) const noexcept {
        if (mean_.ns == 0) return options.election_timeout_min;
        return std::clamp(mean_ + std::max(mean_, deviation_ * 4), options.heartbeat_interval * 2,
                          options.election_timeout_max);
    }

private:
    duration mean_, deviation_;
};

}  // namespace detail
RAFTKIT_NAMESPACE_END
