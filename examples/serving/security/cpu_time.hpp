#pragma once

#include <ctime>

#include <raftkit/base/instant.hpp>

namespace serving {

/// Returns the CPU time that the calling thread has used. Safe to call in a signal handler.
inline raftkit::duration thread_cpu_time() noexcept {
    timespec used{};
    ::clock_gettime(CLOCK_THREAD_CPUTIME_ID, &used);
    return raftkit::seconds(used.tv_sec) + raftkit::duration{used.tv_nsec};
}

}  // namespace serving
