#pragma once
// While this object exists, its thread yields the CPU every 100 us. Use it around a long call that
// cannot be split, such as a password hash. Without the yields, the event loop and the log's thread
// could wait up to 10 ms for the scheduler's tick when they wake on the same CPU. A low priority
// would also work, but could starve the thread while it holds a process-wide lock.

#include <raftkit/base/instant.hpp>

namespace serving {

class giving_way {
public:
    /// Starts a timer that makes the calling thread yield periodically. Does nothing if no system
    /// timer is available. A thread must not have more than one `giving_way` object at a time.
    giving_way() noexcept;
    giving_way(giving_way&&) = delete;
    ~giving_way();

    /// Returns whether the thread should still yield. Each yield can cost a whole scheduler tick,
    /// so the time spent waiting is limited to about twice the time spent working.
    static constexpr bool can_afford(raftkit::duration waited, raftkit::duration worked) noexcept {
        return waited < worked * 2 + raftkit::milliseconds(2);
    }

private:
    bool made_ = false;
};

}  // namespace serving
