#pragma once
// Identifies a thread. Unlike a thread_local variable, this also works across shared libraries that
// hide their symbols.

#include <pthread.h>

#include <atomic>

#include <raftkit/config.hpp>

RAFTKIT_NAMESPACE_BEGIN
namespace detail {

/// Remembers one thread. Thread-safe.
class known_thread {
public:
    void set_to_current() noexcept { id_.store(::pthread_self(), std::memory_order_relaxed); }
    /// Returns false only if a thread has been set and is not the calling thread.
    bool may_be_current() const noexcept {
        const pthread_t id = id_.load(std::memory_order_relaxed);
        return id == pthread_t{} || ::pthread_equal(id, ::pthread_self()) != 0;
    }

private:
    std::atomic<pthread_t> id_{};
};

}  // namespace detail
RAFTKIT_NAMESPACE_END
