#pragma once
// A server's signal handling. A terminating signal starts a graceful shutdown, in which the node
// can transfer leadership. SIGHUP reloads the certificates and users. A few other signals are
// ignored.

#include <signal.h>

#include <atomic>
#include <cerrno>

#include <raftkit/io/waker.hpp>

namespace serving {

struct signal_row {
    int number;
    const char* name;
};
/// The signals that terminate a process by default, except those that report a program error.
inline constexpr signal_row ending_signals[] = {
    {SIGTERM, "SIGTERM"}, {SIGINT, "SIGINT"},       {SIGQUIT, "SIGQUIT"},
    {SIGPWR, "SIGPWR"},   {SIGXCPU, "SIGXCPU"},     {SIGALRM, "SIGALRM"},
    {SIGPROF, "SIGPROF"}, {SIGVTALRM, "SIGVTALRM"}, {SIGPOLL, "SIGPOLL"}};
/// The signals that the server ignores. Other daemons reopen their log file on SIGUSR1 or SIGUSR2,
/// but this server logs to stderr. With SIGXFSZ ignored, a write that exceeds the file size limit
/// fails with an error instead of killing the process.
inline constexpr int ignored_signals[] = {SIGUSR1, SIGUSR2, SIGPIPE, SIGXFSZ};

inline std::atomic<raftkit::waker*> hangup_wakes{nullptr};
inline std::atomic<int> last_ending_signal{SIGTERM};

inline const char* ending_signal_name() noexcept {
    for (const signal_row& each : ending_signals) {
        if (each.number == last_ending_signal) return each.name;
    }
    return "a real-time signal";
}

/// Installs `action`, unless the signal already has a handler, such as that of a preloaded
/// profiler.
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
