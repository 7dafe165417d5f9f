#pragma once
// Captures the standard error output for the lifetime of a stderr_capture object.

#include <doctest/doctest.h>

#include <fcntl.h>
#include <unistd.h>

#include <algorithm>
#include <string>
#include <string_view>

namespace testing_support {

class stderr_capture {
public:
    stderr_capture() : saved_stderr_(::dup(STDERR_FILENO)) {
        REQUIRE(::pipe2(pipe_fds_, O_NONBLOCK) == 0);
        REQUIRE(::fcntl(pipe_fds_[1], F_SETFL, 0) == 0);  // Writes block, as in a shell's pipe.
        ::dup2(pipe_fds_[1], STDERR_FILENO);
        ::close(pipe_fds_[1]);
    }
    stderr_capture(stderr_capture&&) = delete;
    ~stderr_capture() {
        ::dup2(saved_stderr_, STDERR_FILENO);
        ::close(saved_stderr_);
        ::close(pipe_fds_[0]);
    }
    std::string text() const {
        std::string all(1 << 20, '\0');
        const auto got = ::read(pipe_fds_[0], all.data(), all.size());
        all.resize(got < 0 ? 0 : static_cast<std::size_t>(got));
        return all;
    }
    void close() const { ::close(pipe_fds_[0]); }

private:
    int saved_stderr_;
    int pipe_fds_[2];
};

// Returns the new log lines without their timestamps, after checking the timestamps' format.
inline std::string new_log_lines(const stderr_capture& by) {
    const std::string text = by.text();
    constexpr std::string_view time = "0000-00-00T00:00:00.000Z ";
    std::string rest;
    for (std::size_t at = 0; at < text.size();) {
        std::string shape = text.substr(at, time.size());
        std::replace_if(
            shape.begin(), shape.end(), [](char c) { return c >= '0' && c <= '9'; }, '0');
        REQUIRE_MESSAGE((shape == time), text);
        at += time.size();
        const std::size_t end = text.find('\n', at);
        REQUIRE(end != std::string::npos);
        rest += text.substr(at, end + 1 - at);
        at = end + 1;
    }
    return rest;
}

}  // namespace testing_support
