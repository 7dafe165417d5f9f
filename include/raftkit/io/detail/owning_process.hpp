#pragma once
// A forked child inherits copies of the parent's objects, but none of their threads. It shares
// their descriptors with the parent, so it must not shut them down.

#include <pthread.h>
#include <unistd.h>

#include <atomic>

#include <raftkit/config.hpp>

RAFTKIT_NAMESPACE_BEGIN
namespace detail {

/// Remembers the process that created it.
class owning_process {
public:
    /// Returns false in a child that was forked after this object was created.
    bool is_current() const noexcept { return ::getpid() == id_; }

private:
    pid_t id_ = ::getpid();
};

/// Returns a counter that rises in each child of fork(). Reading it needs no system call.
inline const std::atomic<unsigned>& fork_count() {
    static std::atomic<unsigned> count{0};
    [[maybe_unused]] static const int once = ::pthread_atfork(nullptr, nullptr, [] { ++count; });
    return count;
}

}  // namespace detail
RAFTKIT_NAMESPACE_END
