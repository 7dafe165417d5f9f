#include "periodic_yield.hpp"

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
constexpr int yield_signal = SIGURG;

thread_local timer_t yield_timer;
thread_local raftkit::instant yield_started_at;
thread_local raftkit::duration cpu_time_at_start;

void arm_yield_timer(long microseconds) noexcept {
    const itimerspec once{{}, {0, microseconds * 1000}};
    ::timer_settime(yield_timer, 0, &once, nullptr);
}

// The signal handler, which yields the CPU and re-arms a one-shot timer. A periodic timer would
// prevent all progress under a tracer such as strace, where handling a signal takes longer than the
// period.
void on_yield_signal(int) noexcept {
    const int saved_errno = errno;
    const raftkit::duration worked = thread_cpu_time() - cpu_time_at_start;
    const bool yields =
        periodic_yield::should_yield(raftkit::monotonic_now() - yield_started_at - worked, worked);
    if (yields) ::sched_yield();
    arm_yield_timer(yields ? 100 : 2000);
    errno = saved_errno;
}

void mask_yield_signal(int how) noexcept {
    sigset_t signals;
    ::sigemptyset(&signals);
    ::sigaddset(&signals, yield_signal);
    ::pthread_sigmask(how, &signals, nullptr);
}

}  // namespace

periodic_yield::periodic_yield() noexcept {
    yield_started_at = raftkit::monotonic_now();
    cpu_time_at_start = thread_cpu_time();
    sigevent to_this_thread{};
    to_this_thread.sigev_notify = SIGEV_THREAD_ID;
    to_this_thread.sigev_signo = yield_signal;
    to_this_thread._sigev_un._tid = ::gettid();  // glibc 2.36 has no sigev_notify_thread_id
    struct sigaction how {};
    how.sa_handler = &on_yield_signal;
    how.sa_flags = SA_RESTART;
    timer_created_ = ::sigaction(yield_signal, &how, nullptr) == 0 &&
                     ::timer_create(CLOCK_MONOTONIC, &to_this_thread, &yield_timer) == 0;
    if (!timer_created_) return;
    mask_yield_signal(SIG_UNBLOCK);
    arm_yield_timer(100);
}

periodic_yield::~periodic_yield() {
    if (!timer_created_) return;
    // Block the signal before deleting the timer. Otherwise a pending signal would run the handler,
    // which could arm a timer id that another thread has since reused.
    mask_yield_signal(SIG_BLOCK);
    ::timer_delete(yield_timer);
}

}  // namespace serving
