#pragma once
// The bytes that this process has moved and allocated, as Linux and glibc count them.

#include <malloc.h>
#include <netinet/in.h>
#include <netinet/tcp.h>

#include <cstdint>
#include <filesystem>
#include <string>

#include "measure.hpp"

namespace bench {

/// Returns a field of the file `io` in the /proc directory of a process or thread.
inline double io_counter(const std::string& field, const std::string& task = "/proc/self") {
    const std::string line = first_line((task + "/io").c_str(), field);
    return line.empty() ? 0 : std::stod(line.substr(field.size() + 1));
}

/// Returns the bytes of all read and write calls, except in threads whose name starts with `name`.
inline double bytes_moved_outside(const std::string& name) {
    double bytes = io_counter("rchar") + io_counter("wchar");
    for (const auto& task : std::filesystem::directory_iterator("/proc/self/task")) {
        if (first_line((task.path() / "comm").c_str()).starts_with(name))
            bytes -= io_counter("rchar", task.path()) + io_counter("wchar", task.path());
    }
    return bytes;
}

/// Returns the bytes that the open TCP connections have received.
inline double tcp_bytes_received() {
    // glibc's tcp_info can end before tcpi_bytes_received, which the kernel puts at offset 128.
    constexpr std::size_t field = 128 / sizeof(std::uint64_t);
    double bytes = 0;
    for (const auto& file : std::filesystem::directory_iterator("/proc/self/fd")) {
        std::uint64_t info[field + 1] = {};
        socklen_t size = sizeof info;
        if (getsockopt(std::stoi(file.path().filename()), IPPROTO_TCP, TCP_INFO, info, &size) == 0)
            bytes += static_cast<double>(info[field]);
    }
    return bytes;
}

inline double heap_mb() {
    const auto heap = mallinfo2();
    return static_cast<double>(heap.uordblks + heap.hblkhd) / 1e6;
}

}  // namespace bench
