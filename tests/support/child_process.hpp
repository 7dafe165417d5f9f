#pragma once
// Runs a function that may crash in a child process, and captures its standard error output.

#include <sys/wait.h>
#include <unistd.h>

#include <doctest/doctest.h>

#include <csignal>
#include <functional>
#include <string>
#include <string_view>

namespace child_process {

// The standard error output of the child process, and whether SIGABRT terminated it.
struct exit_report {
    std::string error_output;
    bool aborted = false;
    // Returns the last line of the output, without its newline.
    std::string last_line() const {
        const std::string_view all =
            std::string_view(error_output).substr(0, error_output.size() - 1);
        return std::string(all.substr(all.rfind('\n') + 1));
    }
};
inline exit_report run_in_child_process(const std::function<void()>& work) {
    int pipe_fds[2];
    REQUIRE(::pipe(pipe_fds) == 0);
    const pid_t child = ::fork();
    if (child == 0) {
        ::dup2(pipe_fds[1], 2);
        for (const int signal : {SIGABRT, SIGSEGV}) std::signal(signal, SIG_DFL);
        work();
        ::_exit(0);
    }
    ::close(pipe_fds[1]);
    exit_report seen;
    char part[1000];
    for (ssize_t got = 0; (got = ::read(pipe_fds[0], part, sizeof part)) > 0;)
        seen.error_output.append(part, static_cast<std::size_t>(got));
    ::close(pipe_fds[0]);
    int status = 0;
    REQUIRE(::waitpid(child, &status, 0) == child);
    seen.aborted = WIFSIGNALED(status) && WTERMSIG(status) == SIGABRT;
    return seen;
}

}  // namespace child_process
