#pragma once
// Runs a function that may crash in a child process, and captures its standard error output.

#include <sys/wait.h>
#include <unistd.h>

#include <doctest/doctest.h>

#include <csignal>
#include <functional>
#include <string>
#include <string_view>

namespace ended_process {

// The standard error output of the child process, and whether SIGABRT terminated it.
struct ended {
    std::string said;
    bool aborted = false;
    // Returns the last line of the output, without its newline.
    std::string last_line() const {
        const std::string_view all = std::string_view(said).substr(0, said.size() - 1);
        return std::string(all.substr(all.rfind('\n') + 1));
    }
};
inline ended in_a_process(const std::function<void()>& work) {
    int ends[2];
    REQUIRE(::pipe(ends) == 0);
    const pid_t child = ::fork();
    if (child == 0) {
        ::dup2(ends[1], 2);
        for (const int signal : {SIGABRT, SIGSEGV}) std::signal(signal, SIG_DFL);
        work();
        ::_exit(0);
    }
    ::close(ends[1]);
    ended seen;
    char part[1000];
    for (ssize_t got = 0; (got = ::read(ends[0], part, sizeof part)) > 0;)
        seen.said.append(part, static_cast<std::size_t>(got));
    ::close(ends[0]);
    int status = 0;
    REQUIRE(::waitpid(child, &status, 0) == child);
    seen.aborted = WIFSIGNALED(status) && WTERMSIG(status) == SIGABRT;
    return seen;
}

}  // namespace ended_process
