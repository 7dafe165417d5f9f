#pragma once
// Lets a caller distinguish a thread that blocked from one that was only preempted.

#include <sys/resource.h>

#include <raftkit/config.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace detail {

// Returns how often the calling thread has blocked, or -1 if the system does not report it.
inline long voluntary_context_switches() noexcept {
#if defined(RUSAGE_THREAD) && !defined(RAFTKIT_PORTABLE)
    if (rusage used{}; ::getrusage(RUSAGE_THREAD, &used) == 0) return used.ru_nvcsw;
#endif
    return -1;
}

}  // namespace detail

RAFTKIT_NAMESPACE_END
