#pragma once
// Captures the standard error output for the lifetime of an errors_read object.

#include <doctest/doctest.h>

#include <fcntl.h>
#include <unistd.h>

#include <algorithm>
#include <string>
#include <string_view>

namespace testing_support {

class errors_read {
public:
    errors_read() : before_(::dup(STDERR_FILENO)) {
        REQUIRE(::pipe2(ends_, O_NONBLOCK) == 0);
        REQUIRE(::fcntl(ends_[1], F_SETFL, 0) == 0);  // Writes block, as in a shell's pipe.
        ::dup2(ends_[1], STDERR_FILENO);
        ::close(ends_[1]);
    }
    errors_read(errors_read&&) = delete;
    ~errors_read() {
        ::dup2(before_, STDERR_FILENO);
        ::close(before_);
        ::close(ends_[0]);
    }
    std::string text() const {
        std::string all(1 << 20, '\0');
        const auto got = ::read(ends_[0], all.data(), all.size());
        all.resize(got < 0 ? 0 : static_cast<std::size_t>(got));
        return all;
    }
    void close() const { ::close(ends_[0]); }

private:
    int before_;
    int ends_[2];
};

// Returns the new log lines without their timestamps, after checking the timestamps' format.
inline std::string said(const errors_read& by) {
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
