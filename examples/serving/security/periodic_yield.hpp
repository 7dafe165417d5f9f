#pragma once
// While this object exists, its thread yields the CPU every 100 us. Use it around a long call that
// cannot be split, such as a password hash. Without the yields, the event loop and the log's thread
// could wait up to 10 ms for the scheduler's tick when they wake on the same CPU. A low priority
// would also work, but could starve the thread while it holds a process-wide lock.

#include <raftkit/base/instant.hpp>

namespace serving {

class periodic_yield {
public:
    /// Starts a timer that makes the calling thread yield periodically. Does nothing if no system
    /// timer is available. A thread must not have more than one `periodic_yield` object at a time.
    periodic_yield() noexcept;
    periodic_yield(periodic_yield&&) = delete;
    ~periodic_yield();

    /// Returns whether the thread should still yield. Each yield can cost a whole scheduler tick,
    /// so the time spent waiting is limited to about twice the time spent working.
    static constexpr bool should_yield(raftkit::duration waited,
                                       raftkit::duration worked) noexcept {
        return waited < worked * 2 + raftkit::milliseconds(2);
    }

private:
    bool timer_created_ = false;
};

}  // namespace serving
