#pragma once
// Creates the library's threads with the signal mask that they all share.

#include <pthread.h>
#include <signal.h>

#include <initializer_list>

#include <raftkit/config.hpp>

RAFTKIT_NAMESPACE_BEGIN
namespace detail {

/// Calls pthread_create() and returns its result. The new thread blocks asynchronous signals, so
/// that they reach the application's threads. It inherits the caller's mask for the signals of
/// faults, because a fault whose signal is blocked kills the process without running its handler.
inline int create_thread(pthread_t& id, const pthread_attr_t* attributes, void* (*body)(void*),
                         void* argument) noexcept {
    sigset_t blocked, before;
    sigfillset(&blocked);  // Unqualified, because it is a macro on macOS.
    for (const int fault : {SIGSEGV, SIGBUS, SIGFPE, SIGILL, SIGTRAP, SIGSYS, SIGABRT})
        sigdelset(&blocked, fault);
    ::pthread_sigmask(SIG_BLOCK, &blocked, &before);
    const int failure = ::pthread_create(&id, attributes, body, argument);
    ::pthread_sigmask(SIG_SETMASK, &before, nullptr);
    return failure;
}

/// Waits until the thread `id` has ended.
inline void join_thread(pthread_t id) noexcept { ::pthread_join(id, nullptr); }

/// Runs `body(argument)` on a detached thread. Returns 0, or the errno of the failure.
inline int run_detached(void* (*body)(void*), void* argument) noexcept {
    pthread_attr_t attributes;
    ::pthread_attr_init(&attributes);
    ::pthread_attr_setdetachstate(&attributes, PTHREAD_CREATE_DETACHED);
    pthread_t id{};
    const int failure = create_thread(id, &attributes, body, argument);
    ::pthread_attr_destroy(&attributes);
    return failure;
}

/// Calls `destroy()` on a detached thread, for an object whose destructor would wait for the
/// calling thread. If no thread can be started, the object is leaked.
template <class Destroy>
void destroy_in_background(Destroy destroy) noexcept {
    const auto body = [](void* stored) -> void* {
        (*static_cast<Destroy*>(stored))();
        delete static_cast<Destroy*>(stored);
        return nullptr;
    };
    (void)run_detached(body, new Destroy(destroy));
}

}  // namespace detail
RAFTKIT_NAMESPACE_END
