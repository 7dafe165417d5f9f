#include "giving_way.hpp"

#include <pthread.h>
#include <sched.h>
#include <signal.h>
#include <time.h>
#include <unistd.h>

#include <cerrno>

#include <raftkit/io/clock.hpp>

#include "cpu_time.hpp"

namespace serving {

namespace {

// The signal that makes the thread yield the CPU. The server has no other use for SIGURG, and
// debuggers pass it through silently.
constexpr int nudge = SIGURG;

thread_local timer_t timer;
thread_local raftkit::instant begun;
thread_local raftkit::duration worked_before;

void nudge_in(long microseconds) noexcept {
    const itimerspec once{{}, {0, microseconds * 1000}};
    ::timer_settime(timer, 0, &once, nullptr);
}

// The signal handler, which yields the CPU and re-arms a one-shot timer. A periodic timer would
// prevent all progress under a tracer such as strace, where handling a signal takes longer than the
// period.
void offer(int) noexcept {
    const int was = errno;
    const raftkit::duration worked = thread_cpu_time() - worked_before;
    const bool offers = giving_way::can_afford(raftkit::monotonic_now() - begun - worked, worked);
    if (offers) ::sched_yield();
    nudge_in(offers ? 100 : 2000);
    errno = was;
}

void mask_nudges(int how) noexcept {
    sigset_t one;
    ::sigemptyset(&one);
    ::sigaddset(&one, nudge);
    ::pthread_sigmask(how, &one, nullptr);
}

}  // namespace

giving_way::giving_way() noexcept {
    begun = raftkit::monotonic_now();
    worked_before = thread_cpu_time();
    sigevent to_this_thread{};
    to_this_thread.sigev_notify = SIGEV_THREAD_ID;
    to_this_thread.sigev_signo = nudge;
    to_this_thread._sigev_un._tid = ::gettid();  // glibc 2.36 has no sigev_notify_thread_id
    struct sigaction how {};
    how.sa_handler = &offer;
    how.sa_flags = SA_RESTART;
    made_ = ::sigaction(nudge, &how, nullptr) == 0 &&
            ::timer_create(CLOCK_MONOTONIC, &to_this_thread, &timer) == 0;
    if (!made_) return;
    mask_nudges(SIG_UNBLOCK);
    nudge_in(100);
}

giving_way::~giving_way() {
    if (!made_) return;
    // Block the signal before deleting the timer. Otherwise a pending signal would run the handler,
    // which could arm a timer id that another thread has since reused.
    mask_nudges(SIG_BLOCK);
    ::timer_delete(timer);
}

}  // namespace serving
