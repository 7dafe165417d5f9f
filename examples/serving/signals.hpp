#pragma once
// What signals do to a server. One that asks it to end gives the node time to hand over the lead;
// SIGHUP has certificates and users read again; the others change nothing.

#include <signal.h>

#include <atomic>
#include <cerrno>

#include <raftkit/io/waker.hpp>

namespace serving {

struct signal_row {
    int number;
    const char* name;
};
// Every signal that would end the program at once, except those that tell of its own errors.
inline constexpr signal_row ending_signals[] = {
    {SIGTERM, "SIGTERM"}, {SIGINT, "SIGINT"},       {SIGQUIT, "SIGQUIT"},
    {SIGPWR, "SIGPWR"},   {SIGXCPU, "SIGXCPU"},     {SIGALRM, "SIGALRM"},
    {SIGPROF, "SIGPROF"}, {SIGVTALRM, "SIGVTALRM"}, {SIGPOLL, "SIGPOLL"}};
// The log goes to stderr, so there is no file to open again. SIGXFSZ: a limit on the size of files
// is an error of the call then.
inline constexpr int ignored_signals[] = {SIGUSR1, SIGUSR2, SIGPIPE, SIGXFSZ};

inline std::atomic<raftkit::waker*> hangup_wakes{nullptr};
inline std::atomic<int> last_ending_signal{SIGTERM};

inline const char* ending_signal_name() noexcept {
    for (const signal_row& each : ending_signals) {
        if (each.number == last_ending_signal) return each.name;
    }
    return "a real-time signal";
}

// A profiler that was loaded into the program keeps the signals that it handles.
inline void set_signal(int number, void (*action)(int)) noexcept {
    struct sigaction now {};
    if (::sigaction(number, nullptr, &now) != 0) return;
    if (now.sa_handler == SIG_DFL || now.sa_handler == SIG_IGN) (void)::signal(number, action);
}

inline void set_signals(void (*end)(int)) noexcept {
    for (const int each : ignored_signals) set_signal(each, SIG_IGN);
    set_signal(SIGHUP, [](int) {
        const int before = errno;
        if (raftkit::waker* const to_wake = hangup_wakes.load()) to_wake->wake();
        errno = before;
    });
    for (const signal_row& each : ending_signals) set_signal(each.number, end);
    for (int each = SIGRTMIN; each <= SIGRTMAX; ++each) set_signal(each, end);
}

}  // namespace serving
