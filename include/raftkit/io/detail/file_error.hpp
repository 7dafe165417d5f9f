#pragma once
// Converts the errno of a failed file operation into an `error` that names the file.

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <unistd.h>

#include <array>
#include <string>

#include <raftkit/base/detail/error_subject.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace detail {

[[gnu::cold, gnu::noinline]] inline error file_error(const char* where, int os,
                                                     u64 detail = 0) noexcept {
    switch (os) {
        case ENOENT: return {errc::not_found, os, where, detail};
        case ENOSPC:
        case EDQUOT: return {errc::no_space, os, where, detail};
        default: return {errc::io, os, where, detail};
    }
}
[[gnu::cold, gnu::noinline]] inline error path_error(const char* where, int os,
                                                     const std::string& path) noexcept {
    return about(file_error(where, os), path);
}
// Returns the error for an operation on `fd`. It names the file on Linux and macOS.
[[gnu::cold, gnu::noinline]] inline error handle_error(const char* where, int os, int fd,
                                                       u64 offset = 0) noexcept {
    const error why = file_error(where, os, offset);
#if RAFTKIT_DETAIL_LINUX
    std::array<char, 32> link{};
    std::snprintf(link.data(), link.size(), "/proc/self/fd/%d", fd);
    std::array<char, 1024> path;
    const auto size = ::readlink(link.data(), path.data(), path.size());
    if (size > 0) return about_numbered(why, {path.data(), static_cast<std::size_t>(size)});
#elif defined(__APPLE__)
    std::array<char, PATH_MAX> path;
    if (::fcntl(fd, F_GETPATH, path.data()) != -1) return about_numbered(why, path.data());
#else
    (void)fd;
#endif
    return why;
}

}  // namespace detail

RAFTKIT_NAMESPACE_END
