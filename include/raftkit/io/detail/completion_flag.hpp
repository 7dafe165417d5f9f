#pragma once
// Lets a thread sleep until another thread has completed its request.
//
// std::atomic<bool>::wait() does not scale to many callers: libstdc++ spins and yields first, and
// then shares 16 futexes between all such flags, so one completion wakes many unrelated threads.

#include <raftkit/base/bytes.hpp>

#if RAFTKIT_DETAIL_LINUX
#include <linux/futex.h>
#include <sys/syscall.h>
#include <unistd.h>

#include <atomic>
#include <climits>
#else
#include <condition_variable>
#include <mutex>
#endif

RAFTKIT_NAMESPACE_BEGIN
namespace detail {

/// A thread-safe flag that stays set. The owner may destroy it as soon as wait() returns, even if
/// set() has not returned yet.
class completion_flag {
public:
#if RAFTKIT_DETAIL_LINUX
    // The kernel uses the address of a private futex only as a key. If the memory has been reused,
    // the call causes at most a spurious wake-up, which every user of a futex must tolerate.
    void set() noexcept {
        if (state_.exchange(done, std::memory_order_release) == awaited)
            ::syscall(SYS_futex, &state_, FUTEX_WAKE_PRIVATE, INT_MAX, nullptr, nullptr, 0);
    }
    void wait() noexcept {
        u32 expected = pending;
        state_.compare_exchange_strong(expected, awaited, std::memory_order_relaxed);
        while (state_.load(std::memory_order_acquire) != done)
            ::syscall(SYS_futex, &state_, FUTEX_WAIT_PRIVATE, awaited, nullptr, nullptr, 0);
    }

private:
    static constexpr u32 pending = 0, awaited = 1, done = 2;
    std::atomic<u32> state_{pending};
#else
    void set() noexcept {
        const std::lock_guard hold(mutex_);
        done_ = true;
        changed_.notify_all();
    }
    void wait() noexcept {
        std::unique_lock hold(mutex_);
        while (!done_) changed_.wait(hold);
    }

private:
    std::mutex mutex_;
    std::condition_variable changed_;
    bool done_ = false;
#endif
};

}  // namespace detail
RAFTKIT_NAMESPACE_END
