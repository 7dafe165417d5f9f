#pragma once
// The standard error output, as a log of a program that must go on: a line that nobody reads now,
// behind a full pipe or on a stopped terminal, is not written.

#include <poll.h>
#include <unistd.h>

#include <array>
#include <cstdio>
#include <ctime>
#include <string_view>

#include <raftkit/base/ordinal.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace detail {

// False: it was left out. In one call, so that lines of several processes don't mix. A pipe without
// a reader would end the program by a signal.
inline bool write_error_output(std::string_view line) noexcept {
    pollfd log{STDERR_FILENO, POLLOUT, 0};
    if (::poll(&log, 1, 0) <= 0 || (log.revents & (POLLERR | POLLHUP | POLLNVAL)) != 0)
        return false;
    return ::write(STDERR_FILENO, line.data(), line.size()) >= 0;
}

// UTC, as ISO 8601 writes it: 2026-01-31T12:00:00.000Z.
inline std::array<char, 32> utc_text(i64 unix_ms) noexcept {
    const std::time_t seconds = static_cast<std::time_t>(unix_ms / 1000);
    std::tm at{};
    std::array<char, 32> text{};
    (void)::gmtime_r(&seconds, &at);
    const std::size_t size = std::strftime(text.data(), text.size(), "%Y-%m-%dT%H:%M:%S", &at);
    std::snprintf(text.data() + size, text.size() - size, ".%03dZ",
                  static_cast<int>(unix_ms % 1000));
    return text;
}

}  // namespace detail

RAFTKIT_NAMESPACE_END
