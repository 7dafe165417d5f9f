#pragma once
// Limits the size of the writes that a server has proposed and that have not completed. While the
// window is full, the server stops reading from its clients.
//
// A leader rejects writes that would miss their deadline only after it has measured its capacity,
// which takes some time. The window therefore lets a backlog grow only gradually, like TCP's
// slow start. Otherwise one burst could occupy a slow link long after its writes have timed out.

#include <algorithm>

#include <raftkit/base/ordinal.hpp>

namespace serving {

/// Not thread-safe.
class write_window {
public:
    /// The size of the proposed writes that have not completed.
    raftkit::u64 bytes() const { return bytes_; }
    /// Returns true if the server should not accept further writes now.
    bool is_full() const { return bytes_ > limit_; }

    /// Counts a write that is being proposed.
    void add(raftkit::u64 bytes) { bytes_ += bytes; }
    /// Counts a write that has completed, with any result.
    void remove(raftkit::u64 bytes) {
        bytes_ -= std::min(bytes_, bytes);
        limit_ = std::min({limit_ + bytes, bytes_ + burst_bytes_max, bytes_max});
    }

private:
    // This exceeds the largest write, so a single write never keeps other clients waiting.
    static constexpr raftkit::u64 burst_bytes_max = (4U << 20) + (256U << 10);
    static constexpr raftkit::u64 bytes_max = 16U << 20;

    raftkit::u64 bytes_ = 0, limit_ = burst_bytes_max;
};

}  // namespace serving
