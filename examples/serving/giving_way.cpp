#include "giving_way.hpp"

#include <pthread.h>
#include <sched.h>
#include <signal.h>
#include <unistd.h>

#include <raftkit/io/clock.hpp>

namespace serving {

namespace {

// Nobody else wants this one, and debuggers pass it on in silence.
constexpr int nudge = SIGURG;

thread_local raftkit::instant begun;
thread_local raftkit::duration worked_before;

void offer(int) noexcept {
    const raftkit::duration worked = raftkit::detail::thread_time() - worked_before;
    if (giving_way::can_afford(raftkit::monotonic_now() - begun - worked, worked)) ::sched_yield();
}

bool listen_for_nudges() noexcept {
    struct sigaction how {};
    how.sa_handler = &offer;
    how.sa_flags = SA_RESTART;
    sigset_t one;
    ::sigemptyset(&one);
    ::sigaddset(&one, nudge);
    return ::sigaction(nudge, &how, nullptr) == 0 &&
           ::pthread_sigmask(SIG_UNBLOCK, &one, nullptr) == 0;
}

}  // namespace

giving_way::giving_way() noexcept {
    begun = raftkit::monotonic_now();
    worked_before = raftkit::detail::thread_time();
    sigevent to_this_thread{};
    to_this_thread.sigev_notify = SIGEV_THREAD_ID;
    to_this_thread.sigev_signo = nudge;
    to_this_thread._sigev_un._tid = ::gettid();  // glibc 2.36 has no sigev_notify_thread_id
    made_ = listen_for_nudges() && ::timer_create(CLOCK_MONOTONIC, &to_this_thread, &timer_) == 0;
    constexpr timespec every{0, 100'000};
    const itimerspec again_and_again{every, every};
    if (made_) ::timer_settime(timer_, 0, &again_and_again, nullptr);
}

giving_way::~giving_way() {
    if (made_) ::timer_delete(timer_);
}

}  // namespace serving
