#pragma once
// Writes log lines to stderr without stalling the application. A line is dropped if stderr is not
// ready, for example because a pipe is full or a terminal is stopped.

#include <poll.h>
#include <unistd.h>

#include <array>
#include <cstdio>
#include <ctime>
#include <string_view>

#include <raftkit/base/ordinal.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace detail {

// Writes `line` to stderr, and returns false if it was dropped. A single write() is used, so that
// lines from several processes do not interleave. The preceding poll() also detects a pipe without
// a reader, for which write() would raise SIGPIPE.
inline bool write_error_output(std::string_view line) noexcept {
    pollfd log{STDERR_FILENO, POLLOUT, 0};
    // POLLNVAL is ignored, because macOS reports it for devices that it cannot poll. A write to
    // such a device can block.
    if (::poll(&log, 1, 0) <= 0 || (log.revents & (POLLERR | POLLHUP)) != 0) return false;
    return ::write(STDERR_FILENO, line.data(), line.size()) >= 0;
}

inline std::tm utc_fields(std::time_t time) noexcept {
    std::tm fields{};
    (void)::gmtime_r(&time, &fields);
    return fields;
}

// Formats a Unix time as ISO 8601 in UTC: 2026-01-31T12:00:00.000Z.
inline std::array<char, 32> utc_text(i64 unix_ms) noexcept {
    const std::tm at = utc_fields(static_cast<std::time_t>(unix_ms / 1000));
    std::array<char, 32> text{};
    const std::size_t size = std::strftime(text.data(), text.size(), "%Y-%m-%dT%H:%M:%S", &at);
    std::snprintf(text.data() + size, text.size() - size, ".%03dZ",
                  static_cast<int>(unix_ms % 1000));
    return text;
}

}  // namespace detail

RAFTKIT_NAMESPACE_END
