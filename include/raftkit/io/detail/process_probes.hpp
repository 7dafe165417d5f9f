#pragma once
// Lets a conformance suite observe a component's side effects on the process.

#include <fcntl.h>
#include <signal.h>

#include <raftkit/config.hpp>

RAFTKIT_NAMESPACE_BEGIN
namespace detail {

/// Returns how many of the first 4,096 file descriptors are open.
inline int count_open_descriptors() noexcept {
    int count = 0;
    for (int fd = 0; fd < 4096; ++fd) count += ::fcntl(fd, F_GETFD) != -1 ? 1 : 0;
    return count;
}

/// Returns whether the calling thread, which must block SIGPIPE, has raised that signal. Returns
/// false if the process ignores SIGPIPE.
inline bool has_raised_sigpipe() noexcept {
    struct sigaction action {};
    sigset_t pending;
    return ::sigaction(SIGPIPE, nullptr, &action) == 0 && action.sa_handler != SIG_IGN &&
           ::sigpending(&pending) == 0 && sigismember(&pending, SIGPIPE) == 1;
}

}  // namespace detail
RAFTKIT_NAMESPACE_END
