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
inline constexpr signal_row terminating_signals[] = {
    {SIGTERM, "SIGTERM"}, {SIGINT, "SIGINT"},       {SIGQUIT, "SIGQUIT"},
    {SIGPWR, "SIGPWR"},   {SIGXCPU, "SIGXCPU"},     {SIGALRM, "SIGALRM"},
    {SIGPROF, "SIGPROF"}, {SIGVTALRM, "SIGVTALRM"}, {SIGPOLL, "SIGPOLL"}};
/// The signals that the server ignores. Other daemons reopen their log file on SIGUSR1 or SIGUSR2,
/// but this server logs to stderr. With SIGXFSZ ignored, a write that exceeds the file size limit
/// fails with an error instead of killing the process.
inline constexpr int ignored_signals[] = {SIGUSR1, SIGUSR2, SIGPIPE, SIGXFSZ};

inline std::atomic<raftkit::waker*> sighup_waker{nullptr};
inline std::atomic<int> last_terminating_signal{SIGTERM};

inline const char* terminating_signal_name() noexcept {
    for (const signal_row& each : terminating_signals) {
        if (each.number == last_terminating_signal) return each.name;
    }
    return "a real-time signal";
}

/// Installs `action`, unless the signal already has a handler, such as that of a preloaded
/// profiler.
inline void install_signal_handler(int number, void (*action)(int)) noexcept {
    struct sigaction current {};
    if (::sigaction(number, nullptr, &current) != 0) return;
    if (current.sa_handler == SIG_DFL || current.sa_handler == SIG_IGN)
        (void)::signal(number, action);
}

inline void install_signal_handlers(void (*on_terminate)(int)) noexcept {
    for (const int each : ignored_signals) install_signal_handler(each, SIG_IGN);
    install_signal_handler(SIGHUP, [](int) {
        const int saved_errno = errno;
        if (raftkit::waker* const to_wake = sighup_waker.load()) to_wake->wake();
        errno = saved_errno;
    });
    for (const signal_row& each : terminating_signals)
        install_signal_handler(each.number, on_terminate);
    for (int each = SIGRTMIN; each <= SIGRTMAX; ++each) install_signal_handler(each, on_terminate);
}

}  // namespace serving
